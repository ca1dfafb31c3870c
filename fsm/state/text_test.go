package state

import (
	"bytes"
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/feature"
)

func TestHashOmitsMessageText(t *testing.T) {
	for name, put := range map[string]func(tx *Tx, text string){
		"operation": func(tx *Tx, text string) { Put(tx, &gallery.Operation{Ended: start, Message: text}) },
		"detail": func(tx *Tx, text string) {
			Put(tx, &gallery.Operation{Ended: start, Details: []gallery.OperationDetail{{Message: text}}})
		},
		"replica": func(tx *Tx, text string) { Put(tx, &gallery.Replica{LastError: text}) },
		"store":   func(tx *Tx, text string) { Put(tx, &gallery.Store{Unserved: text}) },
		"result":  func(tx *Tx, text string) { Put(tx, &Request{Kind: uint16(command.KindStorePut), Result: []byte(text)}) },
	} {
		t.Run(name, func(t *testing.T) {
			a, b := New(), New()
			for s, text := range map[*State]string{a: "one wording", b: "another wording"} {
				commit(t, s, 1, func(tx *Tx) {
					Put(tx, &gallery.Cluster{Version: feature.UnhashedText - 1})
					put(tx, text)
				})
			}
			if a.View().Hash() == b.View().Hash() {
				t.Error("released cluster versions must hash the text")
			}
			for _, s := range []*State{a, b} {
				commit(t, s, 2, func(tx *Tx) { Put(tx, &gallery.Cluster{Version: feature.UnhashedText}) })
			}
			commit(t, b, 3, func(tx *Tx) { put(tx, "a third wording") })
			if a.View().Hash() != b.View().Hash() {
				t.Error("the hash depends on the text after the upgrade")
			}
			var snapshot bytes.Buffer
			if err := a.View().Write(&snapshot); err != nil {
				t.Fatal(err)
			}
			if !bytes.Contains(snapshot.Bytes(), []byte("one wording")) {
				t.Error("the snapshot lost the text")
			}
			if _, err := Read(&snapshot); err != nil { // verifies the hash
				t.Error(err)
			}
		})
	}
}

func TestHashKeepsCodes(t *testing.T) {
	s := New()
	commit(t, s, 1, func(tx *Tx) {
		Put(tx, &gallery.Cluster{Version: feature.UnhashedText})
		Put(tx, &gallery.Operation{Ended: start, Details: []gallery.OperationDetail{{Code: "A"}}})
		Put(tx, &gallery.Replica{})
		Put(tx, &gallery.Store{})
		for name, change := range map[string]func(){
			"code":     func() { Put(tx, &gallery.Operation{Ended: start, Details: []gallery.OperationDetail{{Code: "B"}}}) },
			"reason":   func() { Put(tx, &gallery.Replica{Reason: gallery.ReasonLost}) },
			"unserved": func() { Put(tx, &gallery.Store{Unserved: "no node"}) },
		} {
			before := tx.Hash()
			if change(); tx.Hash() == before {
				t.Errorf("the hash ignores %s", name)
			}
		}
	})
}
