package sdk

import (
	"maps"

	"loggia/internal/remedy"
)

// Each method has its own words for the remedies in its errors and warnings.
var (
	connectTerms = remedy.Words{
		remedy.Address:      "Options.Addresses",
		remedy.Context:      "Options.Context",
		remedy.Subscription: "Options.Subscription",
		remedy.Token:        "Options.Token",
		remedy.TokenFile:    "Options.TokenFile",

		remedy.ChooseContext: "name a context in Options.Context",
	}
	publishTerms = withConnectTerms(remedy.Words{
		remedy.AsIs:              "PublishOptions.AsIs",
		remedy.Base:              "PublishOptions.Bases",
		remedy.Checksum:          "PublishOptions.Checksum",
		remedy.DataDisk:          "PublishOptions.DataDisks",
		remedy.EncryptionSet:     "PublishOptions.EncryptionSet",
		remedy.ExcludeFromLatest: "PublishOptions.ExcludeFromLatest",
		remedy.FailIfExists:      "PublishOptions.FailIfExists",
		remedy.Force:             "PublishOptions.Force",
		remedy.Format:            "PublishOptions.Format",
		remedy.FromDescriptor:    "PublishOptions.FromDescriptor",
		remedy.Location:          "PublishOptions.Location",
		remedy.Member:            "PublishOptions.Member",
		remedy.NoDefaults:        "PublishOptions.NoDefaults",
		remedy.Priority:          "PublishOptions.Priority",
		remedy.Regions:           "PublishOptions.Regions",
		remedy.SHA256:            "PublishOptions.SHA256",
		remedy.Tag:               "PublishOptions.Tags",

		remedy.ChooseDefinition: "leave it unset, and choose the settings with PublishOptions.Definition",
		remedy.CreateDefinition: "publish to %s with PublishOptions.Definition set to {OSType: %q, HyperVGeneration: %q}",
		remedy.UpdateVersion:    "Client.API().PatchVersion",
		remedy.DeleteVersion:    "Client.API().DeleteVersion",
		remedy.UndoRevocation:   "call Client.API().UndoRevocation",
		remedy.AddDataDisk:      "PublishOptions.DataDisks",
	})
	pullTerms = withConnectTerms(remedy.Words{
		remedy.AsIs:      "PullOptions.SeedAsIs",
		remedy.Compress:  "PullOptions.Compress",
		remedy.Force:     "PullOptions.Force",
		remedy.Format:    "PullOptions.Format",
		remedy.Member:    "PullOptions.SeedMember",
		remedy.Mode:      "PullOptions.Mode",
		remedy.Output:    "output",
		remedy.RoundUp:   "PullOptions.RoundUp",
		remedy.Seed:      "PullOptions.Seed",
		remedy.SignedAs:  "PullOptions.SignedAs",
		remedy.VerifyKey: "PullOptions.VerifyKeys",

		remedy.PullWithoutSync: "PullOptions.NoSync",
		remedy.RedirectOutput:  "pull to the file \"-\" and redirect standard output",
		remedy.ChooseFormat:    "PullOptions.Format %q",
	})
)

func withConnectTerms(words remedy.Words) remedy.Words {
	maps.Copy(words, connectTerms)
	return words
}
