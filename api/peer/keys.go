package peer

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"loggia/api/respond"
	"loggia/gallery"
)

const dataKeyPath = "/peer/v1/data-keys/"

type dataKey struct {
	Key []byte `json:"key"`
}

// DataKey asks a node for the unwrapped data key of a domain.
func (c *Client) DataKey(ctx context.Context, node gallery.NodeID, domain gallery.Domain) ([]byte, error) {
	var response dataKey
	err := c.json(ctx, http.MethodGet, node, dataKeyPath+string(domain), &response)
	return response.Key, err
}

// DataKeyHandler serves Client.DataKey and passes other requests to next. export must authorize the calling node.
func DataKeyHandler(export func(*http.Request, gallery.Domain) ([]byte, error), next http.Handler, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		domain, ok := strings.CutPrefix(r.URL.Path, dataKeyPath)
		if !ok || r.Method != http.MethodGet {
			next.ServeHTTP(w, r)
			return
		}
		key, err := export(r, gallery.Domain(domain))
		if err != nil {
			respond.Error(log, w, r, err)
			return
		}
		respond.JSON(w, http.StatusOK, dataKey{key})
	})
}

const usableKeysPath = "/peer/v1/usable-keys"

// UsableKeys asks a node for the domains whose data key it can unwrap now.
func (c *Client) UsableKeys(ctx context.Context, node gallery.NodeID) (domains []gallery.Domain, err error) {
	err = c.json(ctx, http.MethodGet, node, usableKeysPath, &domains)
	return domains, err
}

// UsableKeysHandler serves Client.UsableKeys and passes other requests to next.
func UsableKeysHandler(usable func(context.Context) []gallery.Domain, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != usableKeysPath || r.Method != http.MethodGet {
			next.ServeHTTP(w, r)
			return
		}
		respond.JSON(w, http.StatusOK, usable(r.Context()))
	})
}

// InstalledKeys says which of the cluster's keys a node has stored and put to use.
type InstalledKeys struct {
	Generation         uint64    `json:"generation"` // of the cluster; a recovery can reuse a serial
	Serial             uint64    `json:"serial"`     // of gallery.ClusterKeys
	CertificateExpires time.Time `json:"certificateExpires"`
	// FirstGossipKey is a hash of the gossip key in the node's identity file. Nodes compare it to detect a damaged
	// file. It is empty once a key rotation has replaced that key.
	FirstGossipKey string `json:"firstGossipKey,omitempty"`
	// WrapsInDataDirectory means that the key for new encryption sets would be lost with the node's data directory.
	WrapsInDataDirectory bool `json:"wrapsInDataDirectory,omitempty"`
}

// InstalledKeys asks a node which keys it uses.
func (c *Client) InstalledKeys(ctx context.Context, node gallery.NodeID) (InstalledKeys, error) {
	var keys InstalledKeys
	err := c.json(ctx, http.MethodGet, node, "/peer/v1/keys", &keys)
	return keys, err
}
