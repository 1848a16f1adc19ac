package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/metaqio/metaq/internal/base/bounded"
)

// MaxBytes is the size of the largest file that Read and ReadFile accept.
const MaxBytes = 1 << 20

// Decode converts a whole file as a [Reader] does. Every CR ends a line.
func Decode(content []byte) (string, error) {
	text, err := io.ReadAll(NewReader(bytes.NewReader(content)))
	if err != nil {
		return "", err
	}
	return strings.ReplaceAll(string(text), "\r", "\n"), nil
}

// Read decodes a stream of at most MaxBytes.
func Read(r io.Reader) (string, error) {
	content, err := bounded.ReadAll(r, MaxBytes)
	if err != nil {
		return "", err
	}
	return Decode(content)
}

// ReadFile decodes a file of at most MaxBytes. Errors name the file.
func ReadFile(name string) (string, error) {
	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := Read(f)
	return text, named(name, err)
}

func named(name string, err error) error {
	if _, hasName := errors.AsType[*os.PathError](err); err == nil || hasName {
		return err
	}
	return fmt.Errorf("%s: %w", name, err)
}

// Secret returns the only line of a file, without the white space around it. An empty file is an error.
func Secret(content []byte) (string, error) {
	text, err := Decode(content)
	if err != nil {
		return "", err
	}
	return secretOf(text)
}

// ReadSecret is Secret for a named file. Errors name the file.
func ReadSecret(name string) (string, error) {
	text, err := ReadFile(name)
	if err != nil {
		return "", err
	}
	secret, err := secretOf(text)
	return secret, named(name, err)
}

// ReadPassword is ReadSecret for a password that another system has defined: spaces around it and bytes that are not UTF-8 belong to it.
func ReadPassword(name string) (string, error) {
	text, err := ReadFile(name)
	if err != nil {
		return "", err
	}
	line, err := onlyLine(text)
	return line, named(name, err)
}

func secretOf(text string) (string, error) {
	line, err := onlyLine(text)
	if err != nil {
		return "", err
	}
	secret := strings.TrimSpace(line)
	if !utf8.ValidString(secret) || strings.ContainsFunc(secret, isInvisible) {
		return "", errors.New("the secret has an invisible character, or is not UTF-8: type it again, and save the file as UTF-8")
	}
	return secret, nil
}

func isInvisible(r rune) bool { return r != '\t' && unicode.In(r, unicode.Cc, unicode.Cf) }

// onlyLine returns the one line of a text that is not blank.
func onlyLine(text string) (only string, err error) {
	const rule = "the file must have one line, with the secret alone"
	for line := range strings.SplitSeq(text, "\n") {
		switch {
		case strings.TrimSpace(line) == "":
		case only != "":
			return "", errors.New(rule + ", but has several")
		default:
			only = line
		}
	}
	if only == "" {
		return "", errors.New(rule + ", but is empty")
	}
	return only, nil
}
