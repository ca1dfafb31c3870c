package root

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/gallery"
)

func TestErrorsNameTheFlag(t *testing.T) {
	for _, c := range []struct{ args, field, message, want string }{
		{"version update g/i/1.0.0 --regions a=1=Tape", "properties.publishingProfile.targetRegions[0].storageAccountType",
			"must be one of Standard_LRS", `--regions "a=1=Tape": must be one of Standard_LRS`},
		{"image create g/i --os-type x --generation y", "properties.osType",
			"properties.osType: bad; properties.hyperVGeneration: bad", `--os-type "x": bad; --generation "y": bad`},
		{"acl role unassign abc", "id", "bad", `id "abc": bad`},
		{"acl issuer add x --client-secret hunter2", "clientSecret", "bad", "--client-secret: bad"},
		{"gallery create g", "name", "bad", "name: bad"},
		{"members join-token", "region", "bad", "--region: bad"},
		{"limit set 1Gbit/s", "from", "bad", "--from: bad"},
		{"publish a/b/disk.raw g/i/v1", "version", "bad", `version "v1": bad`},
	} {
		cmd, args, err := New("dev", io.Discard, io.Discard).Find(strings.Fields(c.args))
		if err = errors.Join(err, cmd.ParseFlags(args)); err != nil {
			t.Fatal(err)
		}
		if got := Explain(cmd, &gallery.Error{Kind: gallery.ErrInvalid, Field: c.field, Message: c.message}); got != c.want {
			t.Errorf("%s: got %q, want %q", c.args, got, c.want)
		}
	}
}

func TestErrorsOmitRaftCommandKinds(t *testing.T) {
	for want, err := range map[string]*gallery.Error{
		"g: in use":             {Op: "gallery.delete", Resource: "g", Message: "in use"},
		"in use":                {Op: "gallery.delete", Message: "in use"},
		"get gallery g: in use": {Op: "get gallery", Resource: "g", Message: "in use"},
		"my.gallery: in use":    {Resource: "my.gallery", Message: "in use"},
		"some.field: in use":    {Field: "some.field", Message: "in use"},
	} {
		response := v1.ToGallery(v1.Error{Resource: err.Resource, Target: err.Field, Message: err.Error()})
		for _, err := range []error{err, response} {
			if got := Explain(New("dev", io.Discard, io.Discard), err); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	}
}

func TestUnknownCommandsGetANextStep(t *testing.T) {
	for args, want := range map[string]string{
		"galery list":       "did you mean gallery?",
		"gallery lst":       "did you mean list?",
		"gallery xyz":       "see loggia gallery --help",
		"gc":                "did you mean loggia operator gc?",
		"collect":           "did you mean loggia operator gc?",
		"store gc":          "did you mean loggia operator gc?",
		"backup":            "did you mean loggia operator backup?",
		"backups":           "see loggia help backups",
		"create":            "see loggia help create",
		"zz":                "see loggia --help",
		"operator gc stats": "did you mean status?",
	} {
		root := New("dev", io.Discard, io.Discard)
		root.SetArgs(strings.Fields(args))
		if err := root.Execute(); exit.Code(err) != exit.Usage || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", args, err, want)
		}
	}
}

func TestWrongArgumentCountsAreExplained(t *testing.T) {
	const secret = "hunter2"
	root := New("dev", io.Discard, io.Discard)
	for _, cmd := range visibleCommands(root) {
		for count := range 6 {
			err := cmd.ValidateArgs(slices.Repeat([]string{secret}, count))
			if err == nil {
				continue
			}
			text := err.Error()
			if exit.Code(err) != exit.Usage || strings.Contains(text, "arg(s)") || strings.Contains(text, secret) && !cmd.HasSubCommands() {
				t.Errorf("%s with %d arguments: %v", cmd.CommandPath(), count, err)
			}
		}
	}
	expectRun(t, "image list", exit.Usage, "missing GALLERY\nUsage: loggia image list GALLERY")
	expectRun(t, "publish", exit.Usage, "missing FILE and GALLERY/IMAGE/VERSION")
	expectRun(t, "gallery show a b", exit.Usage, "takes 1 argument and got 2")
}
