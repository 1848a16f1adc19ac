package cli

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/base/textfile"
)

// Stdin is the file name that stands for standard input.
const Stdin = "-"

// Open opens a file that the command line names, or standard input.
func Open(cmd *cobra.Command, name string) (io.ReadCloser, error) {
	if name != Stdin {
		return os.Open(name)
	}
	in := cmd.InOrStdin()
	cmd.SetIn(usedStdin{})
	return io.NopCloser(in), nil
}

// ReadFile reads a file that the command line names, or standard input. It reads no further than a limit in bytes.
func ReadFile(cmd *cobra.Command, name string, limit int) ([]byte, error) {
	f, err := Open(cmd, name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content, err := bounded.ReadAll(f, int64(limit))
	if _, large := errors.AsType[*bounded.Error](err); large {
		if name == Stdin {
			name = "standard input"
		}
		return nil, fmt.Errorf("%s has more than %d bytes, which is the limit", name, limit)
	}
	return content, err
}

// ReadText is ReadFile for a text of limited size, which it decodes as [textfile.Read] does. Errors name the file.
func ReadText(cmd *cobra.Command, name string) (string, error) {
	f, err := Open(cmd, name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := textfile.Read(f)
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

// usedStdin detects a second read of standard input, which would otherwise look like empty input.
type usedStdin struct{}

func (usedStdin) Read([]byte) (int, error) {
	return 0, Usagef("standard input is needed twice: name a file in place of %s", Stdin)
}
