// Command demo starts three regions, publishes two versions of an image, kills a region and verifies a pull.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"loggia/testing/harness/clusterlab"
)

func main() {
	s := &story{}
	flag.StringVar(&s.loggia, "loggia", "bin/loggia", "the loggia binary")
	flag.StringVar(&s.userImage, "image", "", "disk image to publish (default: an ext4 image built from local files)")
	flag.StringVar(&s.images, "images", "", "directory with prebuilt v1.raw and v2.raw")
	flag.StringVar(&s.store, "store", "filesystem", "filesystem, s3, versitygw or minio")
	flag.BoolVar(&s.namespaces, "namespaces", false, "give each region a network namespace (needs root)")
	keep := flag.Bool("keep", false, "keep the working directory")
	clusterlab.Main("demo", func(ctx context.Context) error {
		flag.Parse()
		s.ctx = ctx
		return run(s, *keep)
	})
}

func run(s *story, keep bool) (err error) {
	if s.loggia, err = filepath.Abs(s.loggia); err != nil {
		return err
	}
	if s.dir, err = os.MkdirTemp("", "loggia-demo-"); err != nil {
		return err
	}
	if keep {
		fmt.Println("working directory:", s.dir)
	} else {
		defer func() { err = errors.Join(err, os.RemoveAll(s.dir)) }()
	}
	return s.play()
}

// prepareImages ensures that s.images is a directory with v1.raw and v2.raw.
func (s *story) prepareImages() error {
	switch {
	case s.images != "" && s.userImage != "":
		return errors.New("use either -image or -images, not both")
	case s.images != "":
		for _, name := range []string{"v1.raw", "v2.raw"} {
			if _, err := os.Stat(filepath.Join(s.images, name)); err != nil {
				return fmt.Errorf("%w (make demo-full builds the images)", err)
			}
		}
		return nil
	case s.userImage != "":
		s.images = s.dir
		s.say("copying %s; the second version changes up to 1 MiB of the copy", s.userImage)
		return deriveImages(s.ctx, s.userImage, s.dir)
	}
	s.images = s.dir
	s.say("building an ext4 image from the Go installation, and a rebuild with more files")
	return buildImages(s.ctx, s.dir)
}
