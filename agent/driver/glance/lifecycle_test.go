//go:build unix

package glance

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"loggia/agent/driver"
)

// fakeClient imitates the openstack client. It keeps each image in a file of shell variables.
const fakeClient = `#!/bin/sh
cd "${0%/*}"
verb="$1 $2" id=$3 status=active hidden=false
show() {
  printf '{"id":"%s","name":"%s","status":"%s","owner":"p","project":"p",' "$id" "$name" "$status"
  printf '"properties":{%s"os_hidden":%s,"os_hash_algo":"sha256","os_hash_value":"%s"}}' "$props" "$hidden" "$DIGEST"
}
case $verb in
  "token issue") echo '{"project_id":"p"}'; exit ;;
  "server list") echo "[$SERVERS]"; exit ;;
  "image delete") exec /bin/rm "$id.image" ;;
  "image create") name=$3 ;;
  "image show" | "image set") [ -f "$id.image" ] || { echo "No Image found for $id" >&2; exit 1; }; . "./$id.image" ;;
esac
for arg; do
  value=${arg#*=}
  case $arg in
    "$REFUSED") ;;
    --id=*) id=$value ;;
    --name=*) name=$value ;;
    --property=*) props="$props\"${value%%=*}\":\"${value#*=}\"," ;;
    --hidden) hidden=true ;;
    --unhidden) hidden=false ;;
    --activate) status=active ;;
    --deactivate) status=deactivated ;;
  esac
done
if [ "$verb" != "image list" ]; then
  echo "id=$id name=$name status=$status hidden=$hidden props='$props'" >"$id.image"
  show; exit
fi
wanted="$name $hidden"
printf '['
for file in *.image; do
  [ -f "$file" ] && . "./$file" && [ "$name $hidden" = "$wanted" ] && printf "$comma" && show && comma=,
done
echo ']'
`

func TestLifeOfTwoVersions(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	refused := func(err error, text string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Fatalf("got %v, want %q", err, text)
		}
	}
	disk := filepath.Join(dir, "disk")
	must(os.WriteFile(disk, []byte("disk"), 0o600))
	must(os.WriteFile(filepath.Join(dir, "openstack"), []byte(fakeClient), 0o700))
	t.Setenv("PATH", dir)
	d, err := New(Config{Cloud: "test", Tags: []string{"golden"}, Properties: map[string]string{"os_distro": "debian"}},
		driver.Env{Name: "debian", Channel: "stable"})
	must(err)
	install := func(version string) (driver.Object, error) {
		r := driver.Release{Gallery: "g", Image: "debian", Version: version, Disks: []driver.Disk{{LUN: -1, Path: disk}, {Path: disk}}}
		o, err := d.Plan(ctx, r)
		must(err)
		o.Image, o.Roots = "g/debian", []string{"os-root", "data-root"}
		return o, d.Install(ctx, o, r)
	}
	wantState := func(o driver.Object, want driver.State) {
		t.Helper()
		if got, err := d.Inspect(ctx, o); err != nil || got != want {
			t.Fatalf("version %s has the state %v, want %v: %v", o.Version, got, want, err)
		}
	}
	wantFound := func(known []driver.Object, want ...driver.Found) {
		t.Helper()
		if got, err := d.(driver.Finder).Find(ctx, known); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("found %+v, want %+v: %v", got, want, err)
		}
	}

	t.Setenv("DIGEST", "0000")
	damaged, err := install("1.0.0")
	refused(err, "has the sha256 digest 0000")
	wantState(damaged, driver.Partial)
	refused(d.Switch(ctx, &damaged, []driver.Object{damaged}), "missing or incomplete")
	must(d.Remove(ctx, damaged))
	wantState(damaged, driver.Absent)

	t.Setenv("DIGEST", fmt.Sprintf("%x", sha256.Sum256([]byte("disk"))))
	first, err := install("1.0.0")
	must(err)
	second, err := install("2.0.0")
	must(err)
	both := []driver.Object{first, second}
	must(d.Switch(ctx, &first, both))
	refused(d.Switch(ctx, &second, both[1:]), "not one of this entry's versions")
	must(d.Switch(ctx, &second, both))
	wantFound(nil, driver.Found{Object: second, Current: true}, driver.Found{Object: first})

	t.Setenv("REFUSED", "--deactivate")
	refused(d.Withdraw(ctx, first), "had no effect")
	t.Setenv("REFUSED", "")
	must(d.Withdraw(ctx, first))
	must(d.Switch(ctx, &first, both))
	wantFound(both[1:], driver.Found{Object: first, Current: true})

	t.Setenv("SERVERS", `{"id":"web"}`)
	if err := d.Remove(ctx, second); !errors.Is(err, driver.ErrInUse) {
		t.Fatalf("removing the image of a server: %v", err)
	}
	wantState(second, driver.Installed)
	t.Setenv("SERVERS", "")
	must(d.Remove(ctx, second))
	wantState(second, driver.Absent)
}
