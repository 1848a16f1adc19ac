package main

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/daemon"
)

// version is set by the linker (see the Makefile), or else is the version that the go command has recorded in the binary.
var version string

func init() {
	if version == "" {
		info, _ := debug.ReadBuildInfo()
		version = moduleVersion(info)
	}
}

// moduleVersion is the version that go install was asked for, or that go build took from git, without the v.
func moduleVersion(info *debug.BuildInfo) string {
	if info == nil || info.Main.Replace != nil || !strings.HasPrefix(info.Main.Version, "v") {
		return "unknown"
	}
	return info.Main.Version[1:]
}

func newVersion() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "version",
		Short:   "Print the version",
		Example: "  metaq version\n  metaq version --output json",
		Args:    cli.Args(cobra.NoArgs),
	}
	output := cli.OutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *output == cli.FormatTable {
			return printVersion(cmd)
		}
		return cli.Print(cmd, *output, map[string]any{
			"version": version, "format": daemon.FormatVersion, "go": runtime.Version(), "os": runtime.GOOS, "arch": runtime.GOARCH,
		}, cli.Grid{})
	}
	return cmd
}

func printVersion(cmd *cobra.Command) error {
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "metaq %s (data format %d, %s, %s/%s)\n", version, daemon.FormatVersion, runtime.Version(), runtime.GOOS, runtime.GOARCH)
	return err
}

// addVersionFlag makes `metaq --version` the same as `metaq version`.
func addVersionFlag(root *cobra.Command) {
	wanted, run := root.Flags().BoolP("version", "v", false, "print the version"), root.RunE
	root.RunE = func(cmd *cobra.Command, args []string) error {
		if *wanted && len(args) == 0 {
			return printVersion(cmd)
		}
		return run(cmd, args)
	}
}
