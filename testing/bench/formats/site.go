package main

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"

	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
)

const region = "west"

// site is one node with its MinIO.
type site struct {
	cluster *clusterlab.Cluster
	dir     string
	relay   net.Listener // nil if the bucket is near
	env     []string
}

func (b *bench) startSite(ctx context.Context, binary string, farBucket bool, config string) (_ *site, err error) {
	s := new(site)
	if s.dir, err = os.MkdirTemp(b.work, "site-"); err != nil {
		return nil, err
	}
	o := clusterlab.Options{Loggia: binary, Dir: s.dir, Regions: []string{region}, S3: "minio", Config: config}
	if farBucket {
		if s.relay, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return nil, err
		}
		o.EditConfig = func(_, config string) (string, error) {
			_, rest, _ := strings.Cut(config, "endpoint: 'https://")
			bucket, _, found := strings.Cut(rest, "'")
			if !found {
				return "", errors.New("the node's configuration names no S3 endpoint")
			}
			go relay(s.relay, bucket)
			return strings.Replace(config, bucket+"'", s.relay.Addr().String()+"'", 1), nil
		}
	}
	if s.cluster, err = clusterlab.New(ctx, o); err != nil {
		return nil, errors.Join(err, s.close())
	}
	s.env = append(s.cluster.CLI(ctx, region).Env, "LOGGIA="+binary, "TMPDIR="+s.dir, "no_proxy=*")
	return s, nil
}

func (s *site) close() (err error) {
	if s.cluster != nil {
		err = s.cluster.Close()
	}
	if s.relay != nil {
		s.relay.Close()
	}
	return errors.Join(err, os.RemoveAll(s.dir))
}

// script returns a command in which loggia is this site's binary and talks to its node.
func (s *site) script(text string, env ...string) *exec.Cmd {
	cmd := shell(`loggia() { "$LOGGIA" "$@"; }; `+text, slices.Concat(s.env, env)...)
	cmd.Dir = s.dir
	return cmd
}

func (s *site) probe() measure.Probe {
	return measure.Probe{Servers: map[string]int{"node": s.cluster.Node(region).PID(), "store": s.cluster.S3(region).PID}}
}
