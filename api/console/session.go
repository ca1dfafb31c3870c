package console

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"net/http"
	"strings"
	"time"

	"loggia/api/audit"
	"loggia/api/respond"
	"loggia/gallery"
	"loggia/internal/steady"
)

// A session is the user's token in an encrypted cookie. It needs no write, so a partitioned node can start one.
const (
	sessionCookie   = "session"
	sessionLifetime = 12 * time.Hour
)

func unauthenticated(message string) error {
	return &gallery.Error{Kind: gallery.ErrUnauthenticated, Message: message}
}

func (h *handler) loginWithToken(w http.ResponseWriter, r *http.Request) (any, error) {
	var in struct{ Token string }
	if err := respond.Decode(w, r, &in); err != nil {
		return nil, err
	}
	return struct{}{}, h.startSession(w, r, strings.TrimSpace(in.Token))
}

func (h *handler) startSession(w http.ResponseWriter, r *http.Request, token string) error {
	if _, err := h.o.Verifier.Verify(r.Context(), token); err != nil {
		return err
	}
	return h.cookies.set(w, sessionCookie, []byte(token), sessionLifetime)
}

func (h *handler) logout(w http.ResponseWriter, _ *http.Request) (any, error) {
	h.cookies.clear(w, sessionCookie)
	return struct{}{}, nil
}

// withSession replaces the session cookie with the bearer token in it, which next must verify.
func (h *handler) withSession(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token := h.cookies.get(r, sessionCookie)
		if token == nil {
			audit.Committed(r.Context()) // opening the login page is not a failed login
			h.refuse(w, r, unauthenticated("you are not logged in"))
			return
		}
		r = r.Clone(r.Context())
		r.Header.Del("Cookie")
		r.Header.Set("Authorization", "Bearer "+string(token))
		next.ServeHTTP(w, r)
	})
}

// Browsers limit a cookie to 4 KiB, and the token of a user with 200 groups is larger.
const (
	cookiePartSize = 3800
	maxCookieParts = 5
)

// cookieJar keeps values in encrypted, expiring cookies.
type cookieJar struct {
	aead   cipher.AEAD
	prefix string // differs between clusters, because all ports of a host share cookies
	clock  steady.Source
}

func newCookieJar(secret []byte, clock steady.Source) (*cookieJar, error) {
	derived, err := hkdf.Key(sha256.New, secret, nil, "loggia console cookies 1", 36)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(derived[:32])
	if err != nil {
		return nil, err
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	return &cookieJar{aead: aead, prefix: fmt.Sprintf("__Host-loggia-%x", derived[32:]), clock: clock}, err
}

func (j *cookieJar) partName(name string, part int) string {
	return fmt.Sprintf("%s-%s-%d", j.prefix, name, part)
}

func (j *cookieJar) set(w http.ResponseWriter, name string, value []byte, lifetime time.Duration) error {
	plain := append(binary.BigEndian.AppendUint64(nil, uint64(j.clock.Now().Add(lifetime).Unix())), value...)
	text := base64.RawURLEncoding.EncodeToString(j.aead.Seal(nil, nil, plain, []byte(name)))
	if len(text) > cookiePartSize*maxCookieParts {
		return &gallery.Error{Kind: gallery.ErrInvalid,
			Message: fmt.Sprintf("the login needs %d bytes of cookies; the limit is %d", len(text), cookiePartSize*maxCookieParts)}
	}
	j.write(w, name, text, lifetime)
	return nil
}

func (j *cookieJar) clear(w http.ResponseWriter, name string) { j.write(w, name, "", 0) }

// write spreads text over the first parts and deletes the others.
func (j *cookieJar) write(w http.ResponseWriter, name, text string, lifetime time.Duration) {
	for part := range maxCookieParts {
		cookie := &http.Cookie{
			Name:     j.partName(name, part),
			Path:     "/",
			MaxAge:   -1,
			Secure:   true,
			HttpOnly: true,
			SameSite: http.SameSiteStrictMode,
		}
		if size := min(len(text), cookiePartSize); size > 0 {
			cookie.Value = text[:size]
			cookie.MaxAge = int(lifetime.Seconds())
			text = text[size:]
		}
		http.SetCookie(w, cookie)
	}
}

// get returns nil if the value is missing, altered or expired.
func (j *cookieJar) get(r *http.Request, name string) []byte {
	text := ""
	for part := range maxCookieParts {
		if cookie, err := r.Cookie(j.partName(name, part)); err == nil {
			text += cookie.Value
		}
	}
	sealed, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return nil
	}
	plain, err := j.aead.Open(nil, nil, sealed, []byte(name))
	if err != nil || j.clock.Now().Unix() >= int64(binary.BigEndian.Uint64(plain)) {
		return nil
	}
	return plain[8:]
}
