package root

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/doctor"
	"loggia/cmd/loggia/workflow/param"
	"loggia/gallery"
	"loggia/internal/printable"
)

// fieldFlags lists the flags whose names do not follow from the API field that they set.
var fieldFlags = map[string]string{
	"keepReleasedSeconds": "keep-released",
	"targetRegions":       "regions",
	"endOfLifeDate":       "end-of-life",
	"hyperVGeneration":    "generation",
	"supportedOSType":     "os-type",
	"dataDiskImages":      "data-disk",
	"tags":                "tag",
}

var fieldPath = regexp.MustCompile(`^[a-zA-Z][\w.\[\]=-]*$`)

// raftCommandKind matches operations such as "version.put", which mean nothing to users.
var raftCommandKind = regexp.MustCompile(`^[a-zA-Z]+(\.[a-zA-Z]+)+$`)

// Explain returns the message of a failed command, with flags and their values in place of API fields.
func Explain(cmd *cobra.Command, err error) string {
	text := output.ErrorText(err)
	var apiErr *gallery.Error
	if cmd == nil || !errors.As(err, &apiErr) {
		return text
	}
	if rejected, ok := errors.AsType[*tls.CertificateVerificationError](apiErr.Err); ok {
		return explainCertificate(cmd, text, rejected)
	}

	separator := " "
	if apiErr.Resource == "" {
		separator = ": "
	}
	// A node's response has the operation only at the start of its message.
	op, rest, _ := strings.Cut(apiErr.Message, separator)
	if apiErr.Op != "" || op == apiErr.Field || !strings.HasPrefix(rest, apiErr.Resource) {
		op = apiErr.Op
	}
	if raftCommandKind.MatchString(op) {
		text = strings.Replace(text, op+separator, "", 1)
	}

	if apiErr.Field == "" {
		return text
	}
	if cmd.Flag("allow-removal") != nil {
		text = strings.ReplaceAll(text, "set safetyProfile.allowDeletionOfReplicatedLocations", "pass --allow-removal")
	}

	field := apiErr.Field + ": "
	text = strings.Replace(text, field+field, field, 1) // a list of faults repeats the first field
	faults := strings.Split(text, "; ")
	for i, fault := range faults {
		parts := strings.Split(fault, ": ")
		for j, part := range parts[:len(parts)-1] {
			if part == apiErr.Field || i > 0 && j == 0 && fieldPath.MatchString(part) {
				parts[j] = inputForField(cmd, part)
			}
		}
		faults[i] = strings.Join(parts, ": ")
	}
	return strings.Join(faults, "; ")
}

// explainCertificate rewords a rejected certificate of a node, and adds the next step.
func explainCertificate(cmd *cobra.Command, text string, err *tls.CertificateVerificationError) string {
	reason := strings.TrimPrefix(err.Err.Error(), "x509: ")
	_, advice := doctor.ConnectionAdvice(err)
	if errors.As(err, new(x509.UnknownAuthorityError)) {
		reason = "the node's certificate is signed by an unknown authority"
		if strings.HasPrefix(input.SubcommandPath(cmd), "agent") {
			advice = "Set ca in the agent's file to the text of the current CA: " +
				"ca.crt in a node's data directory, or the load balancer's.\n" +
				"  If you have restored a backup from before a CA rotation, also delete connection.json in the agent's state directory."
		}
	}
	return strings.ReplaceAll(text, printable.Line(err.Error()), printable.Line(reason)) + "\n  " + advice
}

// inputForField names the flag or argument that sets an API field. It returns path if there is none.
func inputForField(cmd *cobra.Command, path string) string {
	if args := cmd.Flags().Args(); path == "id" && len(args) > 0 && strings.HasSuffix(cmd.Use, "ID") {
		return fmt.Sprintf("id %.80q", args[len(args)-1])
	}
	if path == "version" {
		for _, arg := range slices.Backward(cmd.Flags().Args()) {
			if parts := strings.Split(arg, "/"); len(parts) == 3 && param.InvalidVersion(parts[2]) {
				return fmt.Sprintf("version %.80q", parts[2])
			}
		}
	}
	for _, segment := range slices.Backward(strings.Split(path, ".")) {
		name, _, _ := strings.Cut(segment, "[")
		flag := flagForField(cmd, name)
		switch {
		case flag == nil:
		case flag.Changed:
			return flagWithValue(flag)
		case segment != path || !mayBeArgument(cmd, name):
			return "--" + flag.Name
		}
	}
	return path
}

// mayBeArgument reports whether a field such as "region" can come from one of the command's arguments.
func mayBeArgument(cmd *cobra.Command, field string) bool {
	return field == "name" || strings.Contains(cmd.Use, strings.ToUpper(field))
}

func flagForField(cmd *cobra.Command, field string) *pflag.Flag {
	found := cmd.Flags().Lookup(fieldFlags[field])
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		if strings.EqualFold(strings.ReplaceAll(flag.Name, "-", ""), field) {
			found = flag
		}
	})
	return found
}

// mayHoldSecret matches the flags whose values are never printed.
var mayHoldSecret = regexp.MustCompile(`secret|token|password|key|url|uri|source|parameters`)

func flagWithValue(flag *pflag.Flag) string {
	if flag.Value.Type() == "bool" || mayHoldSecret.MatchString(flag.Name) {
		return "--" + flag.Name
	}
	value := flag.Value.String()
	if list, ok := flag.Value.(pflag.SliceValue); ok {
		value = strings.Join(list.GetSlice(), ",")
	}
	return fmt.Sprintf("--%s %.80q", flag.Name, value)
}
