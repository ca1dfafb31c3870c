package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"loggia/api/v1"
	"loggia/internal/backoff"
	"loggia/testing/harness/clusterlab"
	"loggia/testing/harness/disks"
)

// The readers use the node in home. Only an outage needs a second region.
const home, abroad = "a", "b"

type siteOptions struct {
	stores int // in home, each behind a relay
	abroad bool
	config string
}

// site is a cluster whose clients read through the node.
type site struct {
	*clusterlab.Cluster
	dir    string
	stores []*relay
	wan    *relay // in front of the node abroad
	images uint64
}

// withSite runs a measurement on a new cluster.
func withSite(ctx context.Context, o siteOptions, use func(*site) error) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s := &site{}
	if s.dir, err = os.MkdirTemp("", "loggia-crowd-"); err != nil {
		return err
	}
	defer os.RemoveAll(s.dir)
	lab := clusterlab.Options{Loggia: *binary, Dir: s.dir, Regions: []string{home}, S3: "minio", RTT: 200 * time.Millisecond}
	if o.abroad {
		lab.Regions = append(lab.Regions, abroad)
	}
	lab.EditConfig = func(region, config string) (string, error) { return s.configure(ctx, o, region, config) }
	if s.Cluster, err = clusterlab.New(ctx, lab); err != nil {
		return err
	}
	return errors.Join(use(s), s.Exited(), s.Close())
}

var (
	listenKey   = regexp.MustCompile(`(?m)^listen: (.*)`)
	endpointKey = regexp.MustCompile(`endpoint: 'https://([^']*)'`)
)

// configure turns direct reads off, and puts relays in front of the stores and the node abroad.
func (s *site) configure(ctx context.Context, o siteOptions, region, config string) (_ string, err error) {
	config += "  links: none\n"
	if region == abroad {
		if s.wan, err = startRelay(ctx, listenKey.FindStringSubmatch(config)[1]); err != nil {
			return "", err
		}
		return config + "advertise: " + s.wan.address + "\n", nil
	}
	if o.stores == 0 {
		return config + o.config, nil
	}
	config, store, _ := strings.Cut(config, "- name: main\n")
	for i := range o.stores {
		r, err := startRelay(ctx, endpointKey.FindStringSubmatch(store)[1])
		if err != nil {
			return "", err
		}
		s.stores = append(s.stores, r)
		config += fmt.Sprintf("- name: s%d\n", i) + endpointKey.ReplaceAllString(store, fmt.Sprintf("endpoint: 'https://%s', prefix: s%d", r.address, i))
	}
	return config + o.config, nil
}

// cli runs a command, as the operator if token is empty.
func (s *site) cli(ctx context.Context, token string, args ...string) (string, error) {
	cmd := s.CLI(ctx, home, args...)
	if token != "" {
		cmd.Env = append(cmd.Env, "LOGGIA_TOKEN="+token)
	}
	var messages strings.Builder
	cmd.Stderr = &messages
	printed, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("loggia %s: %w: %s", strings.Join(args, " "), err, &messages)
	}
	return strings.TrimSpace(string(printed)), err
}

// image is a published version of random data, which has the largest frames.
type image struct {
	gallery, file string
	size          int64
	url           string // in a feed
	qcow2         []byte // what the URL serves
}

func (i *image) version() string { return i.gallery + "/i/1.0.0" }

func (s *site) publish(ctx context.Context, token string, mib int64, regions string) (*image, error) {
	s.images++
	i := &image{gallery: fmt.Sprint("g", s.images), size: mib << 20}
	i.file = filepath.Join(s.dir, i.gallery+".raw")
	if err := disks.Random(i.file, i.size, s.images); err != nil {
		return nil, err
	}
	_, err := s.cli(ctx, token, "publish", i.file, i.version(), "--regions", regions, "--wait", "all")
	return i, err
}

// publishInFeed also leaves the feed's file in the site's directory, for nginx.
func (s *site) publishInFeed(ctx context.Context, mib int64, regions string) (*image, error) {
	i, err := s.publish(ctx, "", mib, regions)
	if err != nil {
		return nil, err
	}
	file := filepath.Join(s.dir, i.gallery+".qcow2")
	for _, args := range [][]string{
		{"feed", "create", i.gallery, "--gallery", i.gallery, "--anonymous"}, {"pull", i.version(), "-o", file, "--format", "qcow2"},
	} {
		if _, err := s.cli(ctx, "", args...); err != nil {
			return nil, err
		}
	}
	var feed v1.Feed
	for feed.Versions == 0 {
		if err := errors.Join(backoff.Sleep(ctx, 200*time.Millisecond), s.Get(ctx, home, "/v1/feeds/"+i.gallery, &feed)); err != nil {
			return nil, err
		}
		if feed.Failure != "" {
			return nil, errors.New(feed.Failure)
		}
	}
	i.url = feed.FilesURL + "/i/i-1.0.0.qcow2"
	i.qcow2, err = os.ReadFile(file)
	return i, err
}

// restart empties the node's memory and its disk cache.
func (s *site) restart(ctx context.Context) error {
	if err := errors.Join(s.Node(home).Stop(), os.RemoveAll(filepath.Join(s.dir, home, "node", "read-cache")), s.Start(ctx, home)); err != nil {
		return err
	}
	return s.WaitReady(ctx, home)
}
