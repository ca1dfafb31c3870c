package apply

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
	"loggia/internal/backoff"
)

// keyOrigin starts the key URL of a new set. Nothing connects to it.
const keyOrigin = "https://loggia.invalid"

type armSet struct {
	armResource
	Properties struct {
		ActiveKey struct {
			URL string `json:"keyUrl"`
		} `json:"activeKey"`
		AutoRotate bool      `json:"rotationToLatestKeyVersionEnabled"`
		DataKeys   []dataKey `json:"dataKeys,omitempty"`
	} `json:"properties"`
}

type dataKey struct{ Region, State, Message string }

func (set armSet) settings() settings {
	return &SetSettings{
		Location:   set.Location,
		Key:        gallery.KeyName(set.Properties.ActiveKey.URL),
		AutoRotate: set.Properties.AutoRotate,
		Tags:       set.Tags,
	}
}

// splitSetName splits GROUP/NAME. The group of a NAME is empty.
func splitSetName(text string) (group, name string) {
	if group, name, found := strings.Cut(text, "/"); found {
		return group, name
	}
	return "", text
}

// shortSetName omits the default resource group.
func shortSetName(text string) string {
	if group, name := splitSetName(text); strings.EqualFold(group, gallery.DefaultGroup) && name != "" && !strings.Contains(name, "/") {
		return name
	}
	return text
}

func (s *session) readSets(ctx context.Context, f *File) error {
	sets, err := client.ARMList[armSet](ctx, s.Client, setsAPI.at(s.id(scope{})+"/providers/"+gallery.EncryptionSetType))
	for _, set := range sets {
		insert(&f.EncryptionSets, shortSetName(groupInID(set.ID)+"/"+set.Name), &EncryptionSet{SetSettings: *set.settings().(*SetSettings)})
	}
	return s.tolerate(kindSet, scope{}, err)
}

func (set *SetSettings) normalize(at address) error {
	group, name := splitSetName(at.set)
	omit(&set.Key, name)
	key := cmp.Or(set.Key, name)
	row := gallery.EncryptionSet{
		Domain:   gallery.EncryptedDomain(placeholderID, placeholderID),
		Location: placeholderRegion,
		KeyURL:   keyOrigin + "/keys/" + key,
		Tags:     set.Tags,
	}
	row.Ref.Subscription = placeholderID
	row.Ref.Group = gallery.GroupName(cmp.Or(group, gallery.DefaultGroup))
	row.Ref.Name = name
	if row.Ref.Validate() == nil && gallery.KeyName(row.KeyURL) != key {
		return invalidf("key", "%.200q: must be 1 to 127 letters, digits, '.', '_' and '-'", key)
	}
	return row.Validate()
}

func (set *SetSettings) check(_ context.Context, s *session, c *Change) error {
	group, name := splitSetName(c.set)
	if c.Action == Create {
		return s.checkGroup("", group)
	}
	const rewraps = "every region rewraps the data key with its key %s"
	if c.changes("key") && set.Key == "" {
		c.warnUnprotected("key", rewraps, name)
	} else if c.changes("key") {
		c.warnf(rewraps, set.Key)
	}
	return nil
}

func (*SetSettings) get(ctx context.Context, s *session, at address) (stored, error) {
	return armGet(ctx, s, setsAPI.at(s.id(at.scope)), armSet.settings)
}

func (set *SetSettings) put(ctx context.Context, s *session, c *Change, old stored) error {
	group, name := splitSetName(c.set)
	was, _ := old.raw.(armSet)
	body := armSet{armResource: s.armBody(c, set.Location, set.Tags)}
	body.Properties.ActiveKey = was.Properties.ActiveKey
	body.Properties.AutoRotate = set.AutoRotate
	newKey := c.Action == Create || c.changes("key")
	if newKey {
		origin, _, _ := strings.Cut(cmp.Or(was.Properties.ActiveKey.URL, keyOrigin), "/keys/")
		body.Properties.ActiveKey.URL = origin + "/keys/" + cmp.Or(set.Key, name) + "/" + strings.ReplaceAll(uuid.NewString(), "-", "")
	}
	if home := (scope{group: gallery.DefaultGroup}); c.Action == Create && group == "" { // ARM does not create it on first use
		if _, exists := s.current[address{kind: kindGroup, scope: home}]; !exists {
			err := s.armWrite(ctx, http.MethodPut, resourcesAPI.at(s.id(home)), s.armBody(c, set.Location, nil), stored{})
			if err := publish.IgnoreConflict(home, err); err != nil {
				return err
			}
		}
	}
	if err := s.armWrite(ctx, old.putOrPatch(), setsAPI.at(s.id(c.scope)), body, old); err != nil || !newKey {
		return err
	}
	return set.waitForKeys(ctx, s, c)
}

// waitForKeys lets a publish follow at once, and reports the regions that cannot use the key.
func (set *SetSettings) waitForKeys(ctx context.Context, s *session, c *Change) error {
	for deadline := time.Now().Add(s.KeyWait); ; {
		now, err := set.get(ctx, s, c.address)
		if err != nil {
			return err
		}
		body, _ := now.raw.(armSet)
		keys := slices.DeleteFunc(body.Properties.DataKeys, func(k dataKey) bool { return k.State == "Ready" })
		if !slices.ContainsFunc(keys, func(k dataKey) bool { return k.State == "Pending" }) || !time.Now().Before(deadline) {
			for _, k := range keys {
				insert(&c.Outputs, "key in "+k.Region, "not ready, and the region keeps trying: "+cmp.Or(k.Message, "it has not responded"))
			}
			return nil
		}
		if err := backoff.Sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}
