package sdk

import (
	"cmp"
	"regexp"
)

// terms say how one method names the settings that messages name by their flags. Messages also come from nodes, of any
// release, so they are reworded here, on their way to the caller. No decision depends on their text.
type terms map[string]string

var (
	connectTerms = terms{
		"--address":        "Options.Addresses",
		"--cacert":         "Options.CACert",
		"--context":        "Options.Context",
		"--resource-group": "Options.ResourceGroup",
		"--subscription":   "Options.Subscription",
		"--token":          "Options.Token",
		"--token-file":     "Options.TokenFile",
	}
	publishTerms = terms{
		"--as-is":               "PublishOptions.AsIs",
		"--base":                "PublishOptions.Bases",
		"--checksum":            "PublishOptions.Checksum",
		"--data-disk":           "PublishOptions.DataDisks",
		"--encryption-set":      "PublishOptions.EncryptionSet",
		"--exclude-from-latest": "PublishOptions.ExcludeFromLatest",
		"--format":              "PublishOptions.Format",
		"--fresh":               "PublishOptions.Fresh",
		"--from-descriptor":     "PublishOptions.FromDescriptor",
		"--location":            "PublishOptions.Location",
		"--member":              "PublishOptions.Member",
		"--no-defaults":         "PublishOptions.NoDefaults",
		"--priority":            "PublishOptions.Priority",
		"--regions":             "PublishOptions.Regions",
		"--sha256":              "PublishOptions.SHA256",
		"--tag":                 "PublishOptions.Tags",
	}
	pullTerms = terms{
		"--as-is":      "PullOptions.SeedAsIs",
		"--compress":   "PullOptions.Compress",
		"--force":      "PullOptions.Force",
		"--format":     "PullOptions.Format",
		"--member":     "PullOptions.SeedMember",
		"--output":     "output",
		"--round-up":   "PullOptions.RoundUp",
		"--seed":       "PullOptions.Seed",
		"--signed-as":  "PullOptions.SignedAs",
		"--verify-key": "PullOptions.VerifyKeys",
	}
	// A wait reports why a node could not import a version.
	waitTerms = terms{
		"--as-is":    "v1.Import.AsIs",
		"--checksum": "v1.Import.Checksum",
		"--member":   "v1.Import.Member",
	}
)

// phrases replace the advice to run a command where a program has its own way. Advice for an operator stays a command.
var phrases = []struct {
	advice      *regexp.Regexp
	replacement string
}{
	{regexp.MustCompile(`loggia image create (\S+) --os-type (\w+) --generation (\w+)`),
		`publish to $1 with PublishOptions.Definition set to {OSType: "$2", HyperVGeneration: "$3"}`},
	{regexp.MustCompile(`omit the flag, and choose the settings with loggia image create`),
		"leave it unset, and choose the settings with PublishOptions.Definition"},
	{regexp.MustCompile(`loggia image update --default-regions`), "Client.API().PatchImage and v1.ImagePatch.DefaultRegions"},
	{regexp.MustCompile(`loggia image update --require-encryption`), "Client.API().PatchImage and v1.ImagePatch.RequireEncryption"},
	{regexp.MustCompile(`loggia version update\b`), "Client.API().PatchVersion"},
	{regexp.MustCompile(`loggia version delete\b`), "Client.API().DeleteVersion"},
	{regexp.MustCompile(`run loggia version revoke --undo`), "call Client.API().UndoRevocation"},
	{regexp.MustCompile(`loggia version revoke \S+ --undo`), "Client.API().UndoRevocation"},
	{regexp.MustCompile(`see loggia context --help`), "name a context in Options.Context"},
	{regexp.MustCompile("`loggia pull --no-sync`"), "PullOptions.NoSync"},
	{regexp.MustCompile("redirect the output of (`loggia pull -o -`|-o -)"), `pull to the file "-" and redirect standard output`},
	{regexp.MustCompile(`--data-disk LUN=FILE`), "--data-disk"},
	{regexp.MustCompile(`--format (auto|raw|qcow2|vhdx|vhd-dynamic|vhd|vmdk)\b`), `--format "$1"`},
}

// flagOrQuotation matches a flag, and also the text in which a flag must stay: a quoted value, a whole command of
// loggia or wipefs, and a word or path that only contains two dashes.
var flagOrQuotation = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\b(?:loggia|wipefs) [^;,)\n]*|[\w./-]*--[\w./-]*\w`)

// rephrase replaces the flags in a message. It leaves those of other programs as they are.
func (t terms) rephrase(message string) string {
	for _, p := range phrases {
		message = p.advice.ReplaceAllString(message, p.replacement)
	}
	return flagOrQuotation.ReplaceAllStringFunc(message, func(match string) string {
		return cmp.Or(t[match], connectTerms[match], match)
	})
}
