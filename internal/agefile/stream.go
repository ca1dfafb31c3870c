package agefile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"filippo.io/age"
	"filippo.io/age/armor"
)

const magic = "age-encryption.org/"

// Errors of Open.
var (
	ErrNoIdentity    = errors.New("the file is encrypted")
	ErrWrongIdentity = errors.New("none of the private keys opens the file")
)

// Encrypt encrypts what fill writes. The result opens this one file and no other, so that a writer without a private key
// can verify what it wrote.
func (r Recipients) Encrypt(w io.Writer, fill func(io.Writer) error) (Identity, error) {
	if r.Empty() {
		return Identity{}, errors.New("encrypt: no recipients")
	}
	first := &fileKeyRecorder{Recipient: r.keys[0]}
	plain, err := age.Encrypt(w, append([]age.Recipient{first}, r.keys[1:]...)...)
	if err != nil {
		return Identity{}, err
	}
	if err := fill(plain); err != nil {
		return Identity{}, err // without the final chunk, no reader takes the file for complete
	}
	return Identity{age.NewInjectedFileKeyIdentity(first.fileKey)}, plain.Close()
}

// fileKeyRecorder keeps the symmetric key that its recipient wraps.
type fileKeyRecorder struct {
	age.Recipient
	fileKey []byte
}

// WrapWithLabels implements age.RecipientWithLabels, which age prefers to Wrap.
func (r *fileKeyRecorder) WrapWithLabels(fileKey []byte) ([]*age.Stanza, []string, error) {
	r.fileKey = bytes.Clone(fileKey)
	if labeled, ok := r.Recipient.(age.RecipientWithLabels); ok {
		return labeled.WrapWithLabels(fileKey)
	}
	stanzas, err := r.Wrap(fileKey)
	return stanzas, nil, err
}

func isEncrypted(start []byte) bool {
	return bytes.HasPrefix(start, []byte(magic)) || isArmored(start)
}

// maxLeadingSpace is how many bytes of blank lines age accepts before its armor.
const maxLeadingSpace = 1024

func isArmored(start []byte) bool {
	return bytes.HasPrefix(bytes.TrimSpace(start), []byte(armor.Header))
}

// Open returns the content of a file, which it decrypts if the file is encrypted. Reading fails where an encrypted file is
// damaged or truncated.
func Open(r io.Reader, identities ...Identity) (content io.Reader, encrypted bool, err error) {
	buffered := bufio.NewReader(r)
	start, err := buffered.Peek(maxLeadingSpace + len(armor.Header))
	switch {
	case err != nil && err != io.EOF:
		return nil, false, err
	case !isEncrypted(start):
		return buffered, false, nil
	case len(identities) == 0:
		return nil, true, ErrNoIdentity
	}

	content = buffered
	if isArmored(start) {
		content = armor.NewReader(buffered)
	}
	var keys []age.Identity
	for _, identity := range identities {
		keys = append(keys, identity.key)
	}
	content, err = age.Decrypt(content, keys...)
	if errors.As(err, new(*age.NoIdentityMatchError)) {
		return nil, true, ErrWrongIdentity
	}
	if err != nil {
		return nil, true, damaged(err)
	}
	return explainedReader{content}, true, nil
}

// explainedReader says what age's errors mean.
type explainedReader struct{ io.Reader }

func (r explainedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err != nil && err != io.EOF {
		err = damaged(err)
	}
	return n, err
}

func damaged(cause error) error {
	return fmt.Errorf("the encrypted file is damaged or unreadable: %w", cause)
}
