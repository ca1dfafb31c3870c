package node

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"loggia/api/audit"
	"loggia/api/authn"
	"loggia/api/chunks"
	"loggia/api/console"
	"loggia/api/feed"
	"loggia/api/feed/files"
	"loggia/api/feed/oci"
	"loggia/api/feed/simplestreams"
	"loggia/api/fileserver"
	"loggia/api/manage"
	"loggia/api/peer"
	"loggia/api/sas"
	"loggia/api/status"
	"loggia/cluster/port"
	"loggia/gallery"
	"loggia/internal/longpoll"
	"loggia/internal/outgoing"
	"loggia/internal/sendqueue"
	"loggia/internal/steady"
	"loggia/node/apitable"
	"loggia/node/consoleview"
	"loggia/node/controller/importer"
	"loggia/node/data/download"
	"loggia/node/data/feeds"
	"loggia/node/data/usage"
	"loggia/node/dryrun"
	"loggia/node/member"
	"loggia/node/operatortoken"
	"loggia/node/router"
	"loggia/node/takeover"
)

// clientAPI returns the handler of all APIs that clients use.
func (n *Node) clientAPI(p *parts) (http.Handler, error) {
	r := p.region
	who := p.rights.Access
	log := n.logger("api")
	ui, err := n.newConsole(p)
	if err != nil {
		return nil, err
	}

	rt := router.New(router.Options{
		Self:    n.id.Node,
		Region:  n.id.Region,
		URL:     n.config.API.URL,
		Leader:  n.raft,
		Peers:   n.peers,
		Uploads: r.uploads,
		Roster:  n.roster,
		State:   n.machine,
		Reads:   n.reads,
		Hold:    requestHold{n},
		Intake:  n.intake,
		Log:     log,

		Substitutes: r.repos,
	})
	mux := rt.NewMux(who, p.rights.Names, p.services.Reads)

	server := fileserver.NewServer(n.limits, n.logger("files"))
	health := status.Health(p.board, pullCheck{n, r.repos})
	catalog := feeds.New(feeds.Options{
		Region:        n.id.Region,
		State:         n.machine,
		Reads:         n.reads,
		ClusterSecret: n.id.Secret,
		Access:        who,
		Disks:         p.files,
	})

	join := &member.JoinHandler{Identity: n.id, State: n.machine, Writer: n.proposer, Tokens: p.services.Cluster, Log: n.log}
	rotation := &member.Rotation{
		Identity:    n.id,
		Credentials: n.credentials,
		State:       n.machine,
		Writer:      n.proposer,
		Peers:       n.peers,
		Clock:       n.clock,
		Log:         n.log,
	}

	managed := p.services.ForV1()
	managed.Meter = usage.Reporter{Self: n.id.Node, State: n.machine, Meter: p.meter, Peers: n.peers, Roster: n.roster}
	managed.Takeover = r.catalogs
	managed.Adoption = &takeover.Disks{
		Self:    n.id.Node,
		State:   n.machine,
		Reads:   n.reads,
		Reports: n.proposer,
		Nodes:   n.roster,
		Uploads: r.uploads,
		Local:   r.adopter,
		Peers:   n.peers,
	}
	arm := rt.ARM(p.arm)
	dryRuns := &dryrun.Runner{
		Machine:  n.machine,
		V1:       mux,
		ARM:      arm,
		Access:   who,
		Policies: p.services.Galleries,
		Tokens:   p.services.Identity,
		Sharing:  p.services.Sharing,
		Record:   n.recordActivity,
	}
	all := rt.Handler(router.Handlers{
		Mux:      mux,
		Verifier: who.WithHosts(),
		Console:  ui,
		V1: apitable.Handlers{
			Manage: manage.New(manage.Options{
				Services: managed,
				Keys:     rotation,
				Backup:   p.backupSource,
				Scrub:    r.checker,
				Files:    importer.NewStreams(r.importing),
				Origin:   rt,
				API:      mux,
				Log:      log,
			}),
			Chunks: chunks.New(r.uploads, r.reader, n.limits.Responses, log),
			Files: fileserver.New(fileserver.Options{
				Service: p.services.Downloads,
				Server:  server,
				Disks:   p.files,
				Signer:  p.signer,
				Access:  who,
				Origin:  rt,
				Log:     log,
			}),
			DryRuns:   dryRuns,
			Status:    status.New(p.board, log),
			Metrics:   promhttp.HandlerFor(n.metrics, promhttp.HandlerOpts{}).ServeHTTP,
			Join:      join.ServeHTTP,
			SyncAgent: n.fleet.SyncHandler(manage.Offers{Services: p.services.ForV1(), Access: who, Names: p.rights.Names}),
		},
		ARM: arm,
		STS: rt.STS(p.tokens, n.ownOrigin),
		SAS: n.sasHandler(p, server),
		Direct: map[string]http.Handler{
			"GET /livez":           health,
			"GET /readyz":          health,
			"GET /pullz":           health,
			feed.FilesPath:         files.Handler(catalog, server, log),
			feed.RegistryPath:      oci.Handler(catalog, server, rt, log),
			feed.SimplestreamsPath: simplestreams.Handler(catalog, server, log),
		},
	})
	return audit.Handler(all, n.recordActivity, n.downloads.Add, router.IsForwarded), nil
}

func (n *Node) newConsole(p *parts) (*console.Console, error) {
	proxy, err := outgoing.ParseProxy(n.config.Issuers.Proxy, n.config.Issuers.NoProxy)
	if err != nil {
		return nil, err
	}
	return console.New(console.Options{
		Node:     n.id.Node,
		Secret:   n.id.Secret,
		Verifier: p.rights.Access,
		Proxy:    proxy,
		Views: consoleview.Views{
			State:       p.observed,
			Reads:       p.services.Reads,
			Roles:       p.services.Roles,
			Definitions: p.services.Galleries,
			Sharing:     p.services.Sharing,
			Hosts:       p.services.Hosts,
			Access:      p.rights.Access,
			Board:       p.board,
		},
		Clock: steady.System{},
		Log:   n.logger("console"),
	})
}

// sasHandler serves SAS URLs: downloads of snapshots, and uploads of page blobs.
func (n *Node) sasHandler(p *parts, server *fileserver.Server) http.Handler {
	log := n.logger("links")
	disks := download.SASDisks{Files: p.files, Clock: n.clock}
	uploads := sas.PageBlobs{
		Signer:  p.signer,
		Uploads: p.region.pages,
		Peers:   member.Forwarder{Self: n.id.Node, Links: n.links, Peers: n.peers},
		TempDir: n.dir.Temp(),
		Clock:   n.clock,
		Log:     log,
	}
	return authn.Optional(p.rights.Access, uploads.Handler(sas.Handler(p.signer, disks, server, n.clock, log)))
}

// peerAPI returns the handler of requests from other nodes, including the client requests that they forward.
func (n *Node) peerAPI(r *regional, clients http.Handler) http.Handler {
	log := n.logger("peers")
	service := &peerService{n: n, reader: r.reader, seeds: r.seeds, live: r.live, limiter: r.limiter, keys: r.keys,
		forwarded: router.Forwarded(clients)}
	h := peer.Handler(service, peerOf, log)
	h = peer.PingObserver(n.links.Heard, peerOf, h)
	h = peer.DataKeyHandler(r.exportDataKey, h, log)
	h = peer.UsableKeysHandler(r.keys.UsableKeys, h)
	h = peer.ServingHandler(servingSettings{n, r.manager}, h)
	h = peer.EvidenceHandler(r.catalogs, r.adopter, h, log)
	h = peer.FlushDownloadsHandler(n.flushDownloadsForPeer, h)
	h = peer.HostContactsHandler(n.hostContactsForPeer, h, log)
	h = peer.ActivityHandler(n.segmentForPeer, h)
	h = peer.StoreProbeHandler(r.manager, peerOf, h, log)
	issuer := operatortoken.Issuer{Proposer: n.proposer, Reads: n.reads, History: n.history, Peers: n.peers, Log: log}
	h = peer.OperatorTokenHandler(issuer, peerOf, h, log)
	return n.directory.Handler(peerOf, h)
}

// serve runs HTTP servers for clients and for peers.
func (n *Node) serve(clients, peers http.Handler) {
	run := func(name string, h http.Handler, listeners ...net.Listener) {
		s := &http.Server{
			Handler:           sparingDescriptors(h, n.logger(name)),
			ReadHeaderTimeout: 10 * time.Second,
			IdleTimeout:       longpoll.IdleTimeout,
			MaxHeaderBytes:    64 << 10,
			ConnContext:       connContext,
			ConnState:         n.idleConns.track,
			ErrorLog:          slog.NewLogLogger(n.logger(name).Handler(), slog.LevelDebug),
		}
		port.ConfigureHTTP(s)

		var serving sync.WaitGroup
		for _, l := range listeners {
			serving.Go(func() {
				if err := s.Serve(l); err != nil && !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
					n.log.Error("HTTP server stopped", "server", name, "error", err)
				}
			})
		}

		n.life.onStop(name, func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
			defer cancel()
			// Streams never end by themselves, so connections that are still open after the timeout are closed.
			err := s.Shutdown(ctx)
			if errors.Is(err, context.DeadlineExceeded) {
				err = s.Close()
			}
			serving.Wait()
			return err
		})
	}

	run("peer server", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Date", n.world.Now().UTC().Format(http.TimeFormat)) // a new leader compares its clock with this
		peers.ServeHTTP(w, r)
	}), n.port.Peers())
	run("client server", n.behindProxies(clients), n.port.Clients(), n.polls)
	if err := n.dir.SaveListenAddress(n.port.Addr().String()); err != nil {
		n.log.Warn("could not record the listen address, so `loggia operator issue-token` needs --address", "error", err)
	}
}

func connContext(ctx context.Context, c net.Conn) context.Context {
	ctx = sendqueue.WithSocket(ctx, port.Socket(c))
	return longpoll.ConnContext(port.PeerContext(withCrowding(ctx, c), c), c)
}

// peerOf returns the node that sent a request over a peer connection.
func peerOf(r *http.Request) (gallery.NodeID, error) {
	id, ok := port.PeerFrom(r.Context())
	if !ok {
		return "", &gallery.Error{Kind: gallery.ErrForbidden, Message: "not a peer connection"}
	}
	return gallery.NodeID(id), nil
}
