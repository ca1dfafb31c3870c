package config

import "testing"

func TestOnlyTheFileExtendsDefragmentationToVersionedBuckets(t *testing.T) {
	load := func(keys string) Options {
		o, err := Load(write(t, "data: /var/lib/loggia\nregion: a\ncluster: {bootstrap: true}\ncollection: {"+keys+"}\n"), none, nil)
		if err != nil {
			t.Fatal(err)
		}
		return o
	}
	for keys, want := range map[string]bool{"grace: 3h": false, "defragment: false": false, "defragment: true": true} {
		o := load(keys)
		if changed := ChangedKeys(load(""), o); o.Collection.DefragmentsVersioned() != want || len(changed) != 1 {
			t.Errorf("%s: got %+v, changed %q", keys, o.Collection, changed)
		}
	}
}
