package recovery

import (
	"github.com/google/uuid"

	"loggia/api/authn"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/atomicfile"
	"loggia/node/member"
)

// adminToken is a new operator token. The state has only hashes, so a recovered cluster may otherwise have no way in.
type adminToken struct {
	text string
	put  *command.AccessTokenPut
}

func newAdminToken() adminToken {
	id := uuid.NewString()
	text, hash := authn.NewToken(id)
	row := gallery.AccessToken{ID: gallery.TokenID(id), Hash: hash, Name: "admin-recovery", Principal: "admin"}
	return adminToken{text, &command.AccessTokenPut{Token: row}}
}

func (t adminToken) save(dir member.Dir) error {
	return atomicfile.Write(dir.TokenFile(), []byte(t.text+"\n"), 0o600)
}
