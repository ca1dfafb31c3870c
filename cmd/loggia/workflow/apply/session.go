package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/cmd/loggia/workflow/lookup"
	"loggia/gallery"
)

// concurrency is the number of requests in flight.
const concurrency = 8

// placeholderID stands for ids that are unknown while a file is validated.
const placeholderID = "00000000-0000-4000-8000-000000000000"

// Options connects to one subscription.
type Options struct {
	// Client has selected the subscription, and no resource group.
	Client *client.Client
	// InGroup returns a new client that has also selected a resource group.
	InGroup func(group string) (*client.Client, error)
	// KeyWait limits the wait for the data key of a new or changed encryption set.
	KeyWait time.Duration
}

// session holds what one export or plan knows about the cluster.
type session struct {
	Options
	me            v1.Identity
	subscription  v1.Subscription
	subscriptions []v1.Subscription // all that the caller can see
	tenants       []v1.Tenant

	galleryGroups map[string]string     // resource groups by lower-case gallery name
	feeds         map[string]v1.Feed    // the feeds of the tenant, by name
	roles         map[string]roleInfo   // by lower-case name and by id
	mirrors       map[address]v1.Mirror // by key
	locks         []activeLock
	principals    directory

	mu     sync.Mutex
	unread map[address]error // by kind and scope
	notes  []string

	// These are set only for a plan.
	declared *Declaration
	current  map[address]resource // by key
	regions  []string
	prune    bool
	released map[address]bool // the versions that the file puts on channels; see release
	granted  sync.Map         // the assignments that were written; see grant
	// status is zero if the caller may not read it.
	status func() v1.Status
}

func newSession(ctx context.Context, o Options) (*session, error) {
	s := &session{Options: o, galleryGroups: map[string]string{}, unread: map[address]error{}, declared: &Declaration{}}
	id, err := o.Client.SubscriptionID(ctx)
	if err != nil {
		return nil, err
	}
	if s.me, err = o.Client.Me(ctx); err != nil {
		return nil, err
	}
	if s.subscriptions, err = lookup.Subscriptions(ctx, o.Client); err != nil {
		return nil, err
	}
	if s.tenants, err = lookup.Tenants(ctx, o.Client); err != nil {
		return nil, err
	}
	s.subscription = v1.Subscription{ID: string(id), Tenant: s.me.Tenant}
	for _, sub := range s.subscriptions {
		if sub.ID == string(id) {
			s.subscription = sub
		}
		if sub.Default && s.me.Tenant == "" { // the operator
			s.me.Tenant = sub.Tenant
		}
	}
	return s, nil
}

func (s *session) notef(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.notes = append(s.notes, fmt.Sprintf(format, args...))
}

// tolerate records that the caller may not read a kind in a scope, or that the server is too old to have it. It
// returns any other error.
func (s *session) tolerate(k kind, in scope, err error) error {
	switch {
	case errors.Is(err, gallery.ErrForbidden):
		err = refusef(gallery.ErrForbidden, "", "you may not read them")
	case errors.Is(err, client.ErrOldNode):
		err = refusef(gallery.ErrNotAllowed, "", "the cluster must be upgraded")
	default:
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unread[address{kind: k, scope: in}.key()] = err
	return nil
}

// unreadable returns the reason why resources of a kind in a scope are unknown, or nil.
func (s *session) unreadable(k kind, in scope) error {
	scopes := []scope{in, {gallery: in.gallery}}
	switch {
	case k == kindMembership || k == kindFederated:
		k = kindPrincipal
	case in.gallery != "" && k != kindLock && k != kindAssignment: // those are read per gallery if need be
		scopes = append(scopes, scope{})
	}
	for _, in := range scopes {
		if err := s.unread[address{kind: k, scope: in}.key()]; err != nil {
			return err
		}
	}
	return nil
}

// exists reports whether a resource is declared or stored, or may be stored unseen.
func (s *session) exists(a address) bool {
	_, isStored := s.current[a.key()]
	return isStored || s.declared.find(a) != nil || s.unreadable(a.kind, a.scope) != nil
}

func (s *session) checkRegion(key, name string) error {
	if name == "" || slices.Contains(s.regions, name) {
		return nil
	}
	return invalidf(key, "no region %q in this cluster; it has %s", name, strings.Join(s.regions, ", "))
}

const computeProvider = "/providers/Microsoft.Compute/"

// id returns the ARM id of a scope.
func (s *session) id(in scope) string {
	subscription := "/subscriptions/" + s.subscription.ID
	group := func(name string) string {
		return subscription + "/resourceGroups/" + cmp.Or(name, gallery.DefaultGroup)
	}
	switch app, isApp := strings.CutPrefix(in.definition, "@"); {
	case in.cluster:
		return gallery.RootScope
	case in.group != "":
		return group(in.group)
	case in.set != "":
		parent, name := splitSetName(in.set)
		return group(parent) + computeProvider + "diskEncryptionSets/" + name
	case in.channel != "":
		return gallery.ChannelScope(s.id(in.onChannel("")), gallery.ChannelName(in.channel))
	case isApp:
		return s.id(scope{gallery: in.gallery}) + "/applications/" + app
	case in.definition != "":
		return s.id(scope{gallery: in.gallery}) + "/images/" + in.definition
	case in.gallery != "":
		return group(s.galleryGroups[strings.ToLower(in.gallery)]) + computeProvider + "galleries/" + in.gallery
	}
	return subscription
}

// scopeOf is the inverse of id. It fails for other subscriptions, and for versions and snapshots.
func (s *session) scopeOf(id string) (in scope, ok bool) {
	switch parts := strings.Split(id, "/"); {
	case id == gallery.RootScope:
		in.cluster = true
	case len(parts) == 5:
		in.group = parts[4]
	case len(parts) == 9 && strings.EqualFold(parts[7], "diskEncryptionSets"):
		in.set = shortSetName(parts[4] + "/" + parts[8])
	case len(parts) == 9:
		in.gallery = parts[8]
	case len(parts) == 11 && strings.EqualFold(parts[9], "applications"):
		in.gallery = parts[8]
		in.definition = "@" + parts[10]
	case len(parts) == 11:
		in.gallery = parts[8]
		in.definition = parts[10]
	}
	return in, strings.EqualFold(s.id(in), id)
}

// groupInID returns the resource group of an ARM id.
func groupInID(id string) string {
	if parts := strings.Split(id, "/"); len(parts) > 4 {
		return parts[4]
	}
	return ""
}

// armAPI is the api-version of an ARM resource type.
type armAPI string

const (
	resourcesAPI armAPI = "2021-04-01"
	galleriesAPI armAPI = "2024-03-03"
	setsAPI      armAPI = "2023-10-02"
	locksAPI     armAPI = "2020-05-01"
	rolesAPI     armAPI = "2022-04-01"
)

func (api armAPI) at(path string) client.ARMRequest {
	return client.ARMRequest{Path: path, APIVersion: string(api)}
}

// armGet reads an ARM resource and converts it. The result's raw is a T.
func armGet[T any](ctx context.Context, s *session, r client.ARMRequest, convert func(T) settings) (stored, error) {
	var body T
	response, err := s.Client.ARM(ctx, r, &body)
	if err != nil {
		return stored{}, ignoreNotFound(err)
	}
	return stored{convert(body), response.ETag, body}, nil
}

// armWrite sends a write that is conditional on old, and waits for its operation.
func (s *session) armWrite(ctx context.Context, method string, r client.ARMRequest, body any, old stored) error {
	r.Method = method
	r.Body = body
	r.If = old.unchanged()
	response, err := s.Client.ARM(ctx, r, nil)
	if err != nil {
		return err
	}
	return s.Client.WaitARM(ctx, response)
}

func (old stored) unchanged() client.Precondition {
	return client.Precondition{IfMatch: old.etag, OnlyNew: old.settings == nil}
}

// putOrPatch returns the method that keeps the ARM properties that the file lacks.
func (old stored) putOrPatch() string {
	if old.settings == nil {
		return http.MethodPut
	}
	return http.MethodPatch
}

func ignoreNotFound(err error) error {
	if errors.Is(err, gallery.ErrNotFound) {
		return nil
	}
	return err
}

// forEach runs do for several items at a time. After an error it starts no more, and lets the running ones finish.
func forEach[T any](ctx context.Context, items []T, do func(T) error) error {
	group, failed := errgroup.WithContext(ctx)
	group.SetLimit(concurrency)
	for _, item := range items {
		group.Go(func() error {
			if err := failed.Err(); err != nil {
				return err
			}
			return do(item)
		})
	}
	return group.Wait()
}

// named is something that the file refers to by name, if that is unique, and otherwise by id.
type named struct{ id, name string }

type nameTable []named

func (s *session) subscriptionNames() (t nameTable) {
	for _, sub := range s.subscriptions {
		t = append(t, named{sub.ID, sub.Name})
	}
	return t
}

func (s *session) tenantNames() (t nameTable) {
	for _, tenant := range s.tenants {
		t = append(t, named{tenant.ID, tenant.Name})
	}
	return t
}

func (t nameTable) id(name string) (string, error) {
	if id := strings.ToLower(name); gallery.ValidID(id) {
		return id, nil
	}
	matches := slices.DeleteFunc(slices.Clone(t), func(n named) bool { return !strings.EqualFold(n.name, name) })
	if len(matches) != 1 {
		return "", fmt.Errorf("%.80q must be a UUID or a unique name that you can see; loggia whoami -o json shows "+
			"the ids of whoever runs it", name)
	}
	return matches[0].id, nil
}

func (t nameTable) label(id string) string {
	if i := slices.IndexFunc(t, func(n named) bool { return n.id == id }); i >= 0 {
		if same, _ := t.id(t[i].name); same == id {
			return t[i].name
		}
	}
	return id
}
