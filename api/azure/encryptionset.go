package azure

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"loggia/api/azure/schema"
	"loggia/api/resource"
	"loggia/gallery"
	"loggia/internal/failure/failuretext"
)

const encryptionSetPath = groupPath + "/providers/" + gallery.EncryptionSetType + "/{name}"

type encryptionSetService interface {
	EncryptionSets(context.Context, gallery.SubscriptionID) ([]resource.EncryptionSet, error)
	EncryptionSet(context.Context, gallery.EncryptionSetRef) (resource.EncryptionSet, error)
	EncryptionSetUsers(context.Context, gallery.EncryptionSetRef) ([]string, error)
	UpdateEncryptionSet(context.Context, gallery.EncryptionSetRef, resource.Write,
		resource.Change[gallery.EncryptionSet]) (resource.EncryptionSet, error)
	DeleteEncryptionSet(context.Context, gallery.EncryptionSetRef, resource.Write) error
	CheckEncryptionSets(ctx context.Context, v *gallery.ImageVersion, before []gallery.DiskEncryption) error
}

func (r *request) encryptionSetRef() gallery.EncryptionSetRef {
	return gallery.EncryptionSetRef{GroupRef: r.group(), Name: r.vars["name"]}
}

func (h *handler) encryptionSets() kind {
	return kind{
		typ:     gallery.EncryptionSetType,
		path:    encryptionSetPath,
		schema:  schema.DiskEncryptionSet,
		created: http.StatusOK,
		parent:  h.inGroup,
		list:    h.listEncryptionSets,
		load: func(r *request) (shown, error) {
			s, err := h.o.Services.Encryption.EncryptionSet(r.Context(), r.encryptionSetRef())
			return showEncryptionSet(s), err
		},
		update: func(r *request, w resource.Write, e edit) (shown, error) {
			show := func(s gallery.EncryptionSet) shown {
				return showEncryptionSet(resource.EncryptionSet{EncryptionSet: s})
			}
			s, err := h.o.Services.Encryption.UpdateEncryptionSet(r.Context(), r.encryptionSetRef(),
				w, translate(e, show, applyEncryptionSet))
			return showEncryptionSet(s), err
		},
		remove: func(r *request, w resource.Write) error {
			return h.o.Services.Encryption.DeleteEncryptionSet(r.Context(), r.encryptionSetRef(), w)
		},
	}
}

func applyEncryptionSet(s *gallery.EncryptionSet, tree schema.Tree) error {
	if err := s.Ref.Validate(); err != nil {
		return invalidName(err)
	}
	s.Location = locationOf(tree)
	s.Tags = tags(tree)
	s.Wire = keep(tree)
	s.KeyURL = text(tree, "properties.activeKey.keyUrl")
	s.AutoRotate = flag(tree, "properties.rotationToLatestKeyVersionEnabled")
	return nil
}

func showEncryptionSet(s resource.EncryptionSet) shown {
	t := envelope{id: s.Ref.Scope(), name: s.Ref.Name, kind: gallery.EncryptionSetType, location: s.Location, tags: s.Tags}.
		on(kept(s.Wire))
	keys := []any{}
	rotated := time.Time{}
	for _, k := range s.DataKeys {
		key := schema.Tree{"region": string(k.Region), "diskEncryptionSetId": k.Owner.Scope(), "state": "Ready"}
		if k.Error != "" {
			key["state"], key["message"] = "Failed", failuretext.RecordedCause(k.Error)
		} else if k.Wrapped.Revision != s.Revision {
			key["state"] = "Pending"
		}
		set(key, "keyVersion", k.Wrapped.KeyVersion())
		keys = append(keys, key)
		if k.Rotated.After(rotated) {
			rotated = k.Rotated
		}
	}
	p := made(t, "properties")
	p["provisioningState"], p["dataKeys"] = "Succeeded", keys
	set(p, "activeKey.keyUrl", s.KeyURL)
	setDate(p, "lastKeyRotationTimestamp", rotated)
	return shown{tree: t, etag: s.ETag, location: s.Location}
}

func encryptionSetCursor(s resource.EncryptionSet) string {
	return strings.ToLower(string(s.Ref.Group) + " " + s.Ref.Name)
}

func (h *handler) listEncryptionSets(r *request) (answer, error) {
	sets, err := h.o.Services.Encryption.EncryptionSets(r.Context(), r.sub())
	if err != nil {
		return answer{}, err
	}
	if group, ok := r.vars["group"]; ok {
		if err := h.inGroup(r); err != nil {
			return answer{}, err
		}
		sets = slices.DeleteFunc(sets, func(s resource.EncryptionSet) bool { return !strings.EqualFold(string(s.Ref.Group), group) })
	}
	sets = readable(r, sets, func(s resource.EncryptionSet) string { return s.Ref.Scope() })
	return paged(r, sets, encryptionSetCursor, func(s resource.EncryptionSet) (any, error) {
		return r.render(schema.DiskEncryptionSet, showEncryptionSet(s)), nil
	})
}

func (h *handler) listEncryptionSetUsers(r *request) (answer, error) {
	if _, err := h.o.Services.Encryption.EncryptionSet(r.Context(), r.encryptionSetRef()); err != nil {
		return answer{}, err
	}
	ids, err := h.o.Services.Encryption.EncryptionSetUsers(r.Context(), r.encryptionSetRef())
	if err != nil {
		return answer{}, err
	}
	return paged(r, ids, func(id string) string { return id }, func(id string) (any, error) { return id, nil })
}

// encryptionSets adds the subscription's disk encryption sets to the listing. It must run before the other resource
// kinds are added, because its paging keys sort before theirs.
func (l *resourceLister) encryptionSets() error {
	sets, err := l.h.o.Services.Encryption.EncryptionSets(l.r.Context(), l.r.sub())
	for _, s := range sets {
		l.add("diskEncryptionSets "+encryptionSetCursor(s),
			generic{s.Ref.Scope(), s.Ref.Name, gallery.EncryptionSetType, string(s.Ref.Group), s.Location, s.Tags})
	}
	return err
}
