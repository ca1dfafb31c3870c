package arm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/google/uuid"

	"loggia/api/client"
	"loggia/gallery"
	"loggia/internal/clierr"
)

const ResourcesAPIVersion = "2021-04-01"

const SharingAPIVersion = "2024-03-03"

// ResourceGroup is a resource group as ARM returns it.
type ResourceGroup struct {
	ID       string            `json:"id,omitempty"`
	Name     string            `json:"name,omitempty"`
	Location string            `json:"location,omitempty"`
	Tags     map[string]string `json:"tags,omitempty"`
}

const (
	LockAPIVersion = "2020-05-01"
	LocksPath      = "/providers/" + gallery.LockType
)

// ManagementLock is a lock as ARM returns it.
type ManagementLock struct {
	ID         string `json:"id,omitempty"`
	Name       string `json:"name,omitempty"`
	Properties struct {
		Level string `json:"level"`
		Notes string `json:"notes,omitempty"`
	} `json:"properties"`
}

const (
	EncryptionSetAPIVersion = "2023-10-02"
	// keyWaitTimeout limits the wait for regions to wrap their keys. They continue afterwards.
	KeyWaitTimeout = time.Minute
)

// EncryptionSet is an encryption set as ARM returns it.
type EncryptionSet struct {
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

// SetKey selects a key. The new version label makes the regions rewrap.
func (s *EncryptionSet) SetKey(name string) error {
	origin, _, _ := strings.Cut(cmp.Or(s.Properties.ActiveKey.URL, "https://loggia.invalid"), "/keys/")
	s.Properties.ActiveKey.URL = origin + "/keys/" + name + "/" + strings.ReplaceAll(uuid.NewString(), "-", "")
	if name == "" || gallery.KeyName(s.Properties.ActiveKey.URL) != name {
		return clierr.Usagef("--key: %.200q: must be 1 to 127 letters, digits, '.', '_' and '-'", name)
	}
	return nil
}

// EncryptionSetRef resolves a resource id, or a name in the selected resource group.
func (s *Scope) EncryptionSetRef(ctx context.Context, cl *client.Client, name string) (gallery.EncryptionSetRef, error) {
	if IsResourceID(name) {
		return gallery.ParseEncryptionSetID("encryption set", name)
	}
	sub, err := cl.SubscriptionID(ctx)
	if err != nil {
		return gallery.EncryptionSetRef{}, err
	}
	group := gallery.GroupName(cmp.Or(s.ResourceGroup, gallery.DefaultGroup))
	ref := gallery.EncryptionSetRef{GroupRef: gallery.GroupRef{Subscription: sub, Group: group}, Name: name}
	if err := ref.Validate(); err != nil {
		return ref, fmt.Errorf("encryption set %.100q: %w", name, err)
	}
	return ref, nil
}

func (s *Scope) GetEncryptionSet(ctx context.Context, cl *client.Client, name string) (set EncryptionSet, err error) {
	ref, err := s.EncryptionSetRef(ctx, cl, name)
	if err != nil {
		return set, err
	}
	_, err = cl.ARM(ctx, client.ARMRequest{Path: ref.Scope(), APIVersion: EncryptionSetAPIVersion}, &set)
	if errors.Is(err, gallery.ErrNotFound) && !errors.Is(err, client.ErrOldNode) {
		err = &gallery.Error{
			Kind:     gallery.ErrNotFound,
			Resource: ref.String(),
			Message:  "no such encryption set; see loggia encryption-set list",
		}
	}
	return set, err
}
