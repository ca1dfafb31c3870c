package main

import (
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"loggia/internal/textinput"
)

// env returns an environment variable without surrounding whitespace.
func env(name, otherwise string) string {
	if v, ok := os.LookupEnv(name); ok {
		return textinput.Trim(v)
	}
	return otherwise
}

// nodeURLs trims addresses, drops empty ones and adds https:// where the scheme is missing.
func nodeURLs(addresses []string) []string {
	urls := textinput.List(strings.Join(addresses, ","))
	for i, address := range urls {
		if !strings.Contains(address, "://") {
			urls[i] = "https://" + address
		}
	}
	return urls
}

// visitFlags calls visit for the flags of a command and of all its subcommands.
func visitFlags(cmd *cobra.Command, visit func(*pflag.Flag)) {
	cmd.Flags().VisitAll(visit)
	for _, sub := range cmd.Commands() {
		visitFlags(sub, visit)
	}
}

// acceptDays makes a duration flag accept the same units as the configuration file.
func acceptDays(flag *pflag.Flag) {
	if flag.Value.Type() != "duration" {
		return
	}
	flag.Value = durationFlag{flag.Value}
	if flag.DefValue = flag.Value.String(); flag.DefValue == time.Duration(0).String() {
		flag.DefValue = "0" // pflag leaves this default out of the help
	}
}

type durationFlag struct{ pflag.Value }

// Set implements pflag.Value.
func (f durationFlag) Set(text string) error {
	d, err := textinput.ParseDuration(text)
	if err != nil {
		return err
	}
	return f.Value.Set(d.String())
}

// String implements pflag.Value.
func (f durationFlag) String() string {
	d, _ := time.ParseDuration(f.Value.String()) // written by time.Duration.String
	return textinput.FormatDuration(d)
}
