package compat

import (
	"testing"

	"loggia/api/client"
	"loggia/blobstore/s3"
	"loggia/cluster/consensus"
	"loggia/cluster/port"
	"loggia/node/config"
	"loggia/transfer/collect"
	"loggia/transfer/intake"
	"loggia/transfer/replicate"
	"loggia/transfer/repository"
	"loggia/transfer/scrub"
)

func errorOf[T any](_ T, err error) error { return err }

// Where an option has no default, its absence is an error and no panic.
func TestZeroOptionsOfPublicPackages(t *testing.T) {
	ctx := t.Context()
	for name, err := range map[string]error{
		"client":     errorOf(client.New(client.Options{})),
		"s3":         errorOf(s3.Open(s3.Options{})),
		"consensus":  errorOf(consensus.Open(ctx, consensus.Options{})),
		"recover":    errorOf(consensus.Recover(consensus.Options{})),
		"restore":    errorOf(consensus.RecoverFromState(consensus.Options{})),
		"port":       errorOf(port.Listen(ctx, "127.0.0.1:0", port.Options{})),
		"config":     errorOf(config.Load("", nil, nil)),
		"collect":    errorOf(collect.New(collect.Options{})),
		"sweep":      errorOf(collect.Sweep(ctx, collect.SweepOptions{})),
		"intake":     errorOf(intake.Open(ctx, intake.Config{})),
		"repository": errorOf(repository.New(repository.Options{})),
		"stock":      errorOf(scrub.TakeStock(ctx, scrub.Options{})),
		"scrub":      scrub.Run(ctx, scrub.Options{}),
		"replicate":  replicate.Run(ctx, nil, replicate.Options{}),
	} {
		if err == nil {
			t.Errorf("%s accepts options without what it needs", name)
		}
	}
}
