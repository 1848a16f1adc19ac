package cli

import (
	"io"
	"os"

	"github.com/spf13/cobra"
)

// Stdin is the file name that stands for standard input.
const Stdin = "-"

// ReadFile reads a file that the command line names, or standard input.
func ReadFile(cmd *cobra.Command, name string) ([]byte, error) {
	if name != Stdin {
		return os.ReadFile(name)
	}
	in := cmd.InOrStdin()
	cmd.SetIn(usedStdin{})
	return io.ReadAll(in)
}

// usedStdin keeps a second reader from taking standard input for empty.
type usedStdin struct{}

func (usedStdin) Read([]byte) (int, error) {
	return 0, Usagef("standard input is needed twice: name a file in place of %s", Stdin)
}
