package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
	"loggia/internal/backoff"
)

const (
	encryptionSetAPIVersion = "2023-10-02"
	// keyWaitTimeout limits the wait for regions to wrap their keys. They continue afterwards.
	keyWaitTimeout = time.Minute
)

// encryptionSet is an encryption set as ARM returns it.
type encryptionSet struct {
	ID         string            `json:"id,omitempty"`
	Name       string            `json:"name,omitempty"`
	Location   string            `json:"location,omitempty"`
	Tags       map[string]string `json:"tags,omitempty"`
	Properties struct {
		ActiveKey struct {
			URL string `json:"keyUrl"`
		} `json:"activeKey"`
		AutoRotate bool `json:"rotationToLatestKeyVersionEnabled"`
		DataKeys   []struct {
			Region     string `json:"region"`
			Owner      string `json:"diskEncryptionSetId"`
			State      string `json:"state"`
			KeyVersion string `json:"keyVersion,omitempty"`
			Message    string `json:"message,omitempty"`
		} `json:"dataKeys,omitempty"`
	} `json:"properties"`
}

// setKey selects a key. The new version label makes the regions rewrap.
func (s *encryptionSet) setKey(name string) error {
	origin, _, _ := strings.Cut(cmp.Or(s.Properties.ActiveKey.URL, "https://loggia.invalid"), "/keys/")
	s.Properties.ActiveKey.URL = origin + "/keys/" + name + "/" + strings.ReplaceAll(uuid.NewString(), "-", "")
	if name == "" || gallery.KeyName(s.Properties.ActiveKey.URL) != name {
		return clierr.Usagef("--key: %.200q: must be 1 to 127 letters, digits, '.', '_' and '-'", name)
	}
	return nil
}

// encryptionSetCommands manages disk encryption sets.
type encryptionSetCommands struct{ *cli }

func (c encryptionSetCommands) encryptionSetCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "encryption-set", Short: "Manage the keys of encrypted versions", GroupID: groupResources,
		Example: "  loggia encryption-set create prod\n  loggia publish disk.qcow2 base/debian/1.0.0 --encryption-set prod"}
	cmd.AddCommand(c.encryptionSetCreate(), c.encryptionSetList(), c.encryptionSetShow(), c.encryptionSetRotate(),
		c.encryptionSetDelete())
	return cmd
}

func (c encryptionSetCommands) encryptionSetCreate() *cobra.Command {
	cmd := &cobra.Command{Use: "create NAME", Short: "Create an encryption set", Args: cobra.ExactArgs(1),
		Example: "  loggia encryption-set create prod --key images"}
	var set encryptionSet
	f := cmd.Flags()
	key := f.String("key", "", "name of the key in each region's key provider (default: NAME)")
	f.StringVar(&set.Location, "location", "", "region that generates the data key (default: the region of the node)")
	f.BoolVar(&set.Properties.AutoRotate, "auto-rotate", false, "rewrap whenever a provider has a newer key version")
	tag := f.StringSlice("tag", nil, "tag as KEY=VALUE; may be repeated")
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		ctx := cmd.Context()
		ref, err := c.scope.encryptionSetRef(ctx, cl, args[0])
		if err != nil {
			return err
		}
		if err := set.setKey(cmp.Or(*key, ref.Name)); err != nil {
			return err
		}
		if set.Tags, err = tags(*tag); err != nil {
			return err
		}
		me, err := cl.Me(ctx)
		if err != nil {
			return err
		}
		set.Location = cmp.Or(set.Location, me.Region)
		onlyNew := client.Precondition{OnlyNew: true}
		if ref.IsDefault() { // created on first use, as by publish
			if err := publish.IgnoreConflict(cl.ARM(ctx, client.ARMRequest{Method: http.MethodPut, Path: ref.GroupRef.Scope(),
				APIVersion: resourcesAPIVersion, Body: resourceGroup{Location: set.Location}, If: onlyNew}, nil)); err != nil {
				return err
			}
		}
		_, err = cl.ARM(ctx, client.ARMRequest{Method: http.MethodPut, Path: ref.Scope(), APIVersion: encryptionSetAPIVersion,
			Body: set, If: onlyNew}, nil)
		if errors.Is(err, gallery.ErrPrecondition) {
			return &gallery.Error{Kind: gallery.ErrConflict, Resource: ref.String(),
				Message: "the encryption set already exists; change its key with loggia encryption-set rotate"}
		}
		if err != nil {
			return err
		}
		return c.waitForKeys(ctx, cl, ref.Scope())
	})
	return cmd
}

func (c encryptionSetCommands) encryptionSetList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List encryption sets", Args: cobra.NoArgs, Example: "  loggia encryption-set list"}
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		parent, err := c.scope.groupID(cmd.Context(), cl)
		if err != nil {
			return err
		}
		if c.scope.resourceGroup == "" {
			parent, _, _ = strings.Cut(parent, "/resourceGroups/")
		}
		sets, err := client.ARMList[encryptionSet](cmd.Context(), cl,
			client.ARMRequest{Path: parent + "/providers/" + gallery.EncryptionSetType, APIVersion: encryptionSetAPIVersion})
		if err != nil {
			return err
		}
		return c.print(sets, encryptionSetTable(sets...))
	})
	return cmd
}

func (c encryptionSetCommands) encryptionSetShow() *cobra.Command {
	cmd := &cobra.Command{Use: "show NAME", Short: "Show the state of an encryption set's key in each region",
		Args: cobra.ExactArgs(1), Example: "  loggia encryption-set show prod"}
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		set, err := c.scope.getEncryptionSet(cmd.Context(), cl, args[0])
		if err != nil {
			return err
		}
		return c.print(set, encryptionSetTable(set))
	})
	return cmd
}

func (c encryptionSetCommands) encryptionSetRotate() *cobra.Command {
	cmd := &cobra.Command{Use: "rotate NAME", Short: "Rewrap the data keys with the newest key version", Args: cobra.ExactArgs(1),
		Long: `Rewrap the set's data keys with the newest key version of each region's provider. No pack is rewritten.

Add the new version first: append a line to the region's key file, or rotate the key in Vault.`,
		Example: "  vault write -f transit/keys/prod/rotate\n  loggia encryption-set rotate prod"}
	key := cmd.Flags().String("key", "", "switch to the key with this name")
	auto := cmd.Flags().Bool("auto-rotate", false, "turn automatic rewrapping on or off (default: unchanged)")
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		set, err := c.scope.getEncryptionSet(cmd.Context(), cl, args[0])
		if err != nil {
			return err
		}
		patch := encryptionSet{Properties: set.Properties}
		if err := patch.setKey(cmp.Or(*key, gallery.KeyName(set.Properties.ActiveKey.URL))); err != nil {
			return err
		}
		if cmd.Flags().Changed("auto-rotate") {
			patch.Properties.AutoRotate = *auto
		}
		request := client.ARMRequest{Method: http.MethodPatch, Path: set.ID, APIVersion: encryptionSetAPIVersion, Body: patch}
		if _, err := cl.ARM(cmd.Context(), request, nil); err != nil {
			return err
		}
		return c.waitForKeys(cmd.Context(), cl, set.ID)
	})
	return cmd
}

func (c encryptionSetCommands) encryptionSetDelete() *cobra.Command {
	cmd := &cobra.Command{Use: "delete NAME", Short: "Delete an unused encryption set and its data key", Args: cobra.ExactArgs(1),
		Example: "  loggia encryption-set delete prod"}
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		set, err := c.scope.getEncryptionSet(cmd.Context(), cl, args[0])
		if err != nil {
			return err
		}
		_, err = cl.ARM(cmd.Context(), client.ARMRequest{Method: http.MethodDelete, Path: set.ID, APIVersion: encryptionSetAPIVersion}, nil)
		return err
	})
	return cmd
}

// encryptionSetRef resolves a resource id, or a name in the selected resource group.
func (s *scope) encryptionSetRef(ctx context.Context, cl *client.Client, name string) (gallery.EncryptionSetRef, error) {
	if isResourceID(name) {
		return gallery.ParseEncryptionSetID("encryption set", name)
	}
	sub, err := cl.SubscriptionID(ctx)
	if err != nil {
		return gallery.EncryptionSetRef{}, err
	}
	group := gallery.GroupName(cmp.Or(s.resourceGroup, gallery.DefaultGroup))
	ref := gallery.EncryptionSetRef{GroupRef: gallery.GroupRef{Subscription: sub, Group: group}, Name: name}
	if err := ref.Validate(); err != nil {
		return ref, fmt.Errorf("encryption set %.100q: %w", name, err)
	}
	return ref, nil
}

func (s *scope) getEncryptionSet(ctx context.Context, cl *client.Client, name string) (set encryptionSet, err error) {
	ref, err := s.encryptionSetRef(ctx, cl, name)
	if err != nil {
		return set, err
	}
	_, err = cl.ARM(ctx, client.ARMRequest{Path: ref.Scope(), APIVersion: encryptionSetAPIVersion}, &set)
	if errors.Is(err, gallery.ErrNotFound) {
		err = &gallery.Error{Kind: gallery.ErrNotFound, Resource: ref.String(),
			Message: "no such encryption set; see loggia encryption-set list"}
	}
	return set, err
}

// encryptionSetFlag resolves --encryption-set to a resource id. An empty value is an error, so that an unset shell
// variable cannot publish plaintext.
func (c *cli) encryptionSetFlag(cmd *cobra.Command, cl *client.Client) (string, error) {
	flag := cmd.Flags().Lookup("encryption-set")
	if !flag.Changed {
		return "", nil
	}
	set, err := c.scope.getEncryptionSet(cmd.Context(), cl, flag.Value.String())
	if err != nil {
		return "", fmt.Errorf("--encryption-set: %w", err)
	}
	return set.ID, nil
}

// waitForKeys prints the set once every region has wrapped its data keys or failed to.
func (c encryptionSetCommands) waitForKeys(ctx context.Context, cl *client.Client, id string) error {
	for deadline := time.Now().Add(keyWaitTimeout); ; {
		set, err := c.scope.getEncryptionSet(ctx, cl, id)
		if err != nil {
			return err
		}
		var failure error
		pending := false
		for _, k := range set.Properties.DataKeys {
			pending = pending || k.State == "Pending"
			if k.State != "Ready" {
				failure = &gallery.Error{Kind: gallery.ErrKeyUnavailable, Message: "the set is saved and the regions keep trying, but " +
					cmp.Or(k.Message, "region "+k.Region+" has not responded")}
			}
		}
		if !pending || time.Now().After(deadline) {
			return errors.Join(c.print(set, encryptionSetTable(set)), failure)
		}
		if err := backoff.Sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}

func encryptionSetTable(sets ...encryptionSet) table {
	t := table{head: []string{"GROUP", "SET", "KEY", "REGION", "DATA KEY OF", "KEY VERSION", "STATE"}}
	for _, s := range sets {
		ref, _ := gallery.ParseEncryptionSetID("id", s.ID) // only for display
		key := gallery.KeyName(s.Properties.ActiveKey.URL)
		if len(s.Properties.DataKeys) == 0 {
			t.add(string(ref.Group), s.Name, key, "-", "-", "-", "Unused")
		}
		for _, k := range s.Properties.DataKeys {
			t.add(string(ref.Group), s.Name, key, k.Region, lastSegment(k.Owner), cmp.Or(k.KeyVersion, "-"),
				strings.TrimSuffix(k.State+": "+k.Message, ": "))
		}
	}
	return t
}
