package machine_test

import (
	"fmt"
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/testing/harness/signer"
)

// signing returns the command that signs a stored version.
func (r *harness) signing(key signer.Key, patch int) *command.SignatureAdd {
	v := r.m.View().Version(versionRef(patch))
	return &command.SignatureAdd{Version: v.Ref, Published: v.Created, Disks: []gallery.DiskID{v.Disks[0].Disk},
		Bundle: key.Sign([]byte(v.Ref.String()))}
}

func TestSignaturesLastAsLongAsTheirVersion(t *testing.T) {
	r, key, ref := newHarness(t), signer.New(t), versionRef(1)
	r.bootstrap("a")
	want := func(n int) {
		t.Helper()
		if got := len(r.m.View().Signatures(ref)); got != n {
			t.Fatalf("%d signatures, want %d", got, n)
		}
	}
	r.do(&command.VersionPut{Version: version(1, r.publish(1, 1), "a", "a")})
	first := r.signing(key, 1)
	for range gallery.MaxSignatures - 1 {
		r.do(r.signing(signer.New(t), 1))
	}
	r.do(first)
	r.do(first)
	r.refuse(gallery.ErrQuota, r.signing(signer.New(t), 1))
	want(gallery.MaxSignatures)

	r.do(&command.VersionDelete{Ref: ref})
	want(0)
	r.do(&command.VersionPut{Version: version(1, r.publish(2, 1), "a", "a")})
	r.refuse(gallery.ErrConflict, first)
	r.do(r.signing(key, 1))

	g := *r.m.View().Gallery(ref.GalleryRef)
	g.SoftDelete = &gallery.SoftDeletePolicy{Enabled: true}
	r.do(&command.GalleryPut{Gallery: g})
	row := *r.m.View().Version(ref)
	r.do(&command.VersionDelete{Ref: ref})
	r.do(&command.VersionPut{Version: row, Restore: true})
	want(1)
	r.do(&command.VersionDelete{Ref: ref})
	r.do(&command.VersionPurge{Ref: ref})
	want(0)
}

func TestChannelWithAKeyServesOnlySignedVersions(t *testing.T) {
	r, key, image := newHarness(t), signer.New(t), versionRef(1).ImageRef
	r.bootstrap("a")
	set := func(patch int) *command.ChannelSet {
		return &command.ChannelSet{Image: image, Name: "stable", Version: new(versionRef(patch).Version)}
	}
	require := func(k signer.Key) *command.ChannelSet {
		return &command.ChannelSet{Image: image, Name: "stable", SetKey: true, Key: string(k.Public.PEM())}
	}
	serves := func(want string) {
		t.Helper()
		got := "nothing"
		if v, err := r.m.View().Resolve(image, gallery.Selector{Channel: "stable"}, "a", 0); err == nil {
			got = fmt.Sprint(v.Ref.Version.Patch)
		}
		if got != want {
			t.Fatalf("the channel serves %s, want %s", got, want)
		}
	}
	unsign := func(patch int) *command.SignatureDelete {
		return &command.SignatureDelete{Version: versionRef(patch), ID: r.signing(key, patch).ID()}
	}
	for patch := 1; patch <= 5; patch++ {
		r.do(&command.VersionPut{Version: version(patch, r.publish(patch, 1), "a", "a")})
		if patch <= 3 {
			r.do(set(patch))
		}
	}
	r.do(r.signing(key, 1))
	r.refuse(gallery.ErrConflict, require(key)) // 3 is unsigned
	r.do(r.signing(key, 3))
	r.do(require(key))
	r.refuse(gallery.ErrConflict, require(signer.New(t)))

	r.refuse(gallery.ErrVerification, set(4))
	r.do(r.signing(signer.New(t), 4))
	r.refuse(gallery.ErrVerification, set(4))
	copied := r.signing(key, 5)
	copied.SignedAs = "other/image"
	r.do(copied)
	r.refuse(gallery.ErrVerification, set(5))
	r.do(r.signing(key, 4))
	r.do(set(4))
	r.refuse(gallery.ErrConflict, unsign(4))
	serves("4")

	r.do(&command.VersionRevoke{Ref: versionRef(4), Reason: "bad"})
	serves("3")
	r.do(unsign(4))
	r.do(&command.VersionRevoke{Ref: versionRef(4), Undo: true})
	serves("3")
	r.do(&command.VersionRevoke{Ref: versionRef(3), Reason: "bad"})
	serves("1")
	r.do(&command.VersionRevoke{Ref: versionRef(3), Undo: true})
	r.do(&command.ChannelRollback{Image: image, Name: "stable"})
	serves("1")
}

func TestFederatedCredentialsAreLimitedAndDeletedWithPrincipal(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a")
	p := gallery.Principal{ID: id[gallery.PrincipalID](0x61, 1), AppID: id[gallery.AppID](0x62, 1), Name: "ci",
		Kind: gallery.KindServicePrincipal, Tenant: r.m.View().Cluster().Tenant}
	put := func(name string, subject int) *command.FederatedPut {
		return &command.FederatedPut{Credential: gallery.FederatedCredential{Principal: p.ID, Name: name,
			Issuer: "https://ci.example.org", Subject: fmt.Sprint(subject), Audience: "a"}}
	}
	r.refuse(gallery.ErrNotFound, put("c0", 0))
	r.do(&command.PrincipalPut{Principal: p})
	for n := range gallery.MaxFederatedCredentials {
		r.do(put(fmt.Sprint("c", n), n))
	}
	r.refuse(gallery.ErrQuota, put("more", -1))
	r.refuse(gallery.ErrConflict, put("c0", 1))
	r.do(put("C0", -1))
	r.do(&command.FederatedDelete{Principal: p.ID, Name: "C1"})
	if got := r.m.View().FederatedCredentials(p.ID); len(got) != gallery.MaxFederatedCredentials-1 || got[0].Subject != "-1" {
		t.Errorf("%d credentials, the first for subject %s", len(got), got[0].Subject)
	}
	r.do(&command.PrincipalDelete{ID: p.ID})
	if got := r.m.View().FederatedCredentials(p.ID); len(got) > 0 {
		t.Errorf("%d credentials outlive their principal", len(got))
	}
}
