package manage_test

import (
	"encoding/json"
	"strings"
	"testing"

	"loggia/testing/harness/memservice"
)

func TestListsShowWhatANarrowerRoleCovers(t *testing.T) {
	c := memservice.New(t)
	image := c.AddImage()
	galleryID, _, _ := strings.Cut(image.Scope(), "/images/")
	operator := newCaller(c.Operator, t, c)
	operator(200, "PUT /galleries/g2", `{}`)
	operator(200, "PUT /galleries/g/images/i2", `{"osType":"Linux","osState":"Generalized",
		"hyperVGeneration":"V2","architecture":"x64","publisher":"p","offer":"o","sku":"2"}`)
	for _, number := range []string{"1.0.0", "1.0.1"} {
		operator(200, "PUT /galleries/g/images/i/versions/"+number, `{"disks":[{"lun":-1,"disk":"`+string(c.UploadDisk("north"))+`"}]}`)
	}
	other := c.AddTenant("other")
	const refused = "refused"
	for _, test := range []struct{ tenant, scope, path, want string }{
		{"", galleryID, "/galleries", "g"},
		{"", galleryID, "/galleries?resourceGroup=default", "g"},
		{"", galleryID, "/galleries?resourceGroup=missing", refused},
		{"", galleryID, "/galleries/g2/images", refused},
		{"", memservice.Subscription.Scope() + "/resourceGroups/default", "/galleries", "g g2"},
		{"", image.Scope(), "/galleries", refused},
		{"", image.Scope(), "/galleries/g/images", "i"},
		{"", image.Scope(), "/galleries/g/applications", refused},
		{"", image.Scope() + "/versions/1.0.1", "/galleries/g/images/i/versions", "1.0.1"},
		{"", image.Scope() + "/versions/1.0.1", "/galleries/g/images/i/deleted-versions", refused},
		{"", galleryID + "3/images/i", "/galleries/g3/images", refused}, // not 404
		{"other", other.Scope(), "/galleries?subscription=" + string(memservice.Subscription), refused},
	} {
		call := newCaller(c.As(test.tenant, "Reader", test.scope), t, c)
		if test.want == refused {
			call(403, "GET "+test.path, "")
			continue
		}
		var list struct{ Value []struct{ Name string } }
		c.Must(nil, json.Unmarshal([]byte(call(200, "GET "+test.path, "")), &list))
		var names []string
		for _, row := range list.Value {
			names = append(names, row.Name)
		}
		if got := strings.Join(names, " "); got != test.want {
			t.Errorf("a Reader of %s lists %s: got %q, want %q", test.scope, test.path, got, test.want)
		}
	}
}
