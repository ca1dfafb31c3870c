package rescuecmd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"loggia/blobstore"
	"loggia/blobstore/compose"
	"loggia/blobstore/filesystem"
	"loggia/blobstore/limit"
	"loggia/blobstore/s3"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/rescue"
	"loggia/gallery"
	"loggia/internal/budget"
	"loggia/internal/clierr"
	"loggia/node/config"
	"loggia/node/data/keyring"
)

// storeFlags name the stores to read and the keys of their regions.
type storeFlags struct {
	stores, configs, keyFiles []string
	s3                        config.S3 // for the stores that are named as s3://
	subscription              string
	allowIncomplete           bool
}

func (f *storeFlags) add(cmd *cobra.Command) {
	f.addLocations(cmd)
	cmd.Flags().StringVar(&f.subscription, "from-subscription", "", "id of the lost cluster's subscription, if the stores hold several")
}

func (f *storeFlags) addLocations(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringArrayVar(&f.stores, "store", nil, "directory of a store, or s3://BUCKET/PREFIX; may be repeated")
	flags.StringArrayVar(&f.configs, "config", nil, "a node's configuration file, for its stores and keys; may be repeated")
	flags.StringArrayVar(&f.keyFiles, "key-file", nil, "key file of a store's region, for encrypted versions; may be repeated")
	flags.StringVar(&f.s3.Endpoint, "s3-endpoint", "", "URL of the service of s3:// stores (default: AWS_ENDPOINT_URL)")
	flags.StringVar(&f.s3.Region, "s3-region", "", "S3 region used to sign requests (default: AWS_REGION)")
	flags.StringVar(&f.s3.CAFile, "s3-ca-file", "", "CA certificates of the S3 server (default: AWS_CA_BUNDLE, or the system's)")
	flags.StringVar(&f.s3.CredentialsFile, "s3-credentials-file", "",
		"S3 keys, in the AWS shared credentials format (default: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY)")
}

// given reports whether any flag of addLocations is set.
func (f *storeFlags) given() bool {
	return len(f.stores)+len(f.configs)+len(f.keyFiles) > 0 || f.s3 != config.S3{}
}

func (f *storeFlags) options(ctx context.Context) (o rescue.Options, err error) {
	if err := f.check(); err != nil {
		return o, err
	}

	var locations []config.Store
	for _, text := range f.stores {
		location, err := f.parseStore(text)
		if err != nil {
			return o, err
		}
		locations = append(locations, location)
	}

	for _, file := range f.configs {
		node, err := config.Load(file, os.LookupEnv, nil)
		if err != nil {
			return o, clierr.Usagef("--config: %v", err)
		}
		keys, err := keyring.NewOffline(node.Encryption, node.Data)
		if err != nil {
			return o, clierr.Usagef("--config %s: %v", file, err)
		}
		locations = append(locations, node.Stores...)
		o.Keys = append(o.Keys, keys)
	}

	for _, file := range f.keyFiles {
		keys, err := openKeyFile(file)
		if err != nil {
			return o, clierr.Usagef("--key-file %q: %v", file, err)
		}
		o.Keys = append(o.Keys, keys)
	}

	o.Stores, err = openStores(ctx, locations)
	return o, err
}

func (f *storeFlags) check() error {
	anyBucket := false
	for _, text := range f.stores {
		anyBucket = anyBucket || strings.HasPrefix(text, "s3://")
	}
	switch {
	case len(f.stores)+len(f.configs) == 0:
		return clierr.Usagef("name a store with --store, or a node's configuration file with --config")
	case f.s3 != (config.S3{}) && !anyBucket:
		return clierr.Usagef("the --s3 flags apply to --store s3://BUCKET/PREFIX, which is not given")
	case f.subscription != "" && !gallery.ValidID(strings.ToLower(f.subscription)):
		return clierr.Usagef("--from-subscription %.80q: must be a UUID; loggia rescue list shows them", f.subscription)
	}
	return nil
}

func openKeyFile(file string) (keyring.Offline, error) {
	settings := config.Encryption{KeyFile: file}
	if err := keyring.CheckFiles(settings, ""); err != nil {
		return keyring.Offline{}, err
	}
	return keyring.NewOffline(settings, "")
}

// parseStore parses a value of --store. For a bucket, settings that no flag has set come from the AWS environment
// variables. It never asks a metadata service for credentials.
func (f *storeFlags) parseStore(text string) (config.Store, error) {
	path, isBucket := strings.CutPrefix(text, "s3://")
	if text == "" || !isBucket && strings.Contains(text, "://") {
		return config.Store{}, clierr.Usagef("--store %.200q: must be a directory or s3://BUCKET/PREFIX", text)
	}
	if !isBucket {
		return config.Store{Kind: "filesystem", Path: text}, nil
	}

	c := f.s3
	c.Bucket, c.Prefix, _ = strings.Cut(strings.TrimRight(path, "/"), "/")
	c.Endpoint = cmp.Or(c.Endpoint, param.Getenv("AWS_ENDPOINT_URL_S3", ""), param.Getenv("AWS_ENDPOINT_URL", ""))
	c.Region = cmp.Or(c.Region, param.Getenv("AWS_REGION", ""), param.Getenv("AWS_DEFAULT_REGION", ""))
	c.Insecure = strings.HasPrefix(strings.ToLower(c.Endpoint), "http://")
	if !c.Insecure { // the shell's bundle is meant for whichever endpoints use TLS
		c.CAFile = cmp.Or(c.CAFile, param.Getenv("AWS_CA_BUNDLE", ""))
	}
	if c.Endpoint == "" {
		return config.Store{}, clierr.Usagef("--store %s: name its service with --s3-endpoint, such as https://s3.amazonaws.com", text)
	}

	switch {
	case c.CredentialsFile != "":
		c.Profile = param.Getenv("AWS_PROFILE", "")
	case param.Getenv("AWS_ACCESS_KEY_ID", "") == "":
		return config.Store{}, clierr.Usagef("--store %s: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, "+
			"or pass --s3-credentials-file", text)
	default:
		c.AccessKeyEnv = "AWS_ACCESS_KEY_ID"
		c.SecretKeyEnv = "AWS_SECRET_ACCESS_KEY"
		if param.Getenv("AWS_SESSION_TOKEN", "") != "" {
			c.SessionTokenEnv = "AWS_SESSION_TOKEN"
		}
	}
	return config.Store{Kind: "s3", S3: c}, nil
}

// openStores opens each location once. It fails if any store cannot be read, since that store's catalog may record a
// revocation that the others lack.
func openStores(ctx context.Context, locations []config.Store) (stores []rescue.Store, err error) {
	opened := map[string]bool{}
	for _, c := range locations {
		name := c.Path
		if c.Kind == "s3" {
			name = strings.TrimSuffix("s3://"+c.S3.Bucket+"/"+c.S3.Prefix, "/")
		}
		if opened[c.S3.Endpoint+name] {
			continue
		}
		opened[c.S3.Endpoint+name] = true
		bare, err := openStore(c)
		if err != nil {
			return nil, err
		}
		limiter := limit.New(limit.Options{Budget: budget.OfProcess()})
		s := rescue.Store{Name: name, Objects: compose.Wrap(bare, compose.Options{Limiter: limiter})}
		if err := s.CheckUsed(ctx); err != nil {
			return nil, err
		}
		stores = append(stores, s)
	}
	if len(stores) == 0 {
		return nil, clierr.Usagef("--config: the node has no store; name one with --store")
	}
	return stores, nil
}

func openStore(c config.Store) (blobstore.Store, error) {
	if c.Kind != "s3" {
		if err := checkNotServerData(c.Path); err != nil {
			return nil, err
		}
		s, err := filesystem.OpenReadOnly(c.Path)
		if err != nil {
			return nil, &gallery.Error{Kind: gallery.ErrUnavailable, Err: fmt.Errorf("%w; check the path and the mount", err)}
		}
		return s, nil
	}
	o := c.S3.Options()
	o.Quota = 0 // it would make the store list all objects
	s, err := s3.Open(o)
	if err != nil {
		return nil, clierr.Usagef("bucket %s: %v", c.S3.Bucket, err)
	}
	return s, nil
}
