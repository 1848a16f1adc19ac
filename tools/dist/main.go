// Dist makes what people install: archives, Debian and RPM packages, container images, bills of materials and checksums. `make dist` runs it.
package main

import (
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// target is the program for one platform.
type target struct {
	version, os, arch string
	program           string // path of the binary
	completions       string // folder with the scripts for shells
	time              time.Time
}

// name is the stem of the target's files.
func (t *target) name() string { return fmt.Sprintf("metaq-%s-%s-%s", t.version, t.os, t.arch) }

// artifact is one file of a release.
type artifact struct {
	name  string
	write func(io.Writer) error
}

func (t *target) artifacts() []artifact {
	bill := artifact{t.name() + ".cdx.json", t.writeBill}
	if t.os == "windows" {
		return []artifact{{t.name() + ".zip", t.writeZip}, bill}
	}
	list := []artifact{{t.name() + ".tar.gz", t.writeTar}, bill}
	if t.os == "linux" {
		list = append(list,
			artifact{t.name() + ".deb", t.packageWriter("deb")},
			artifact{t.name() + ".rpm", t.packageWriter("rpm")},
			artifact{fmt.Sprintf("metaq-image-%s-%s.tar", t.version, t.arch), t.writeImage})
	}
	return list
}

func main() {
	version := flag.String("version", "", "the release's version, without a v")
	out := flag.String("out", "dist", "the folder to fill")
	host := flag.String("host", "bin/metaq", "a build for this machine, which prints the completion scripts")
	seconds := flag.Int64("time", time.Now().Unix(), "the time of all files, in seconds since 1970")
	flag.Parse()
	log.SetFlags(0)
	if err := run(target{version: *version, time: time.Unix(*seconds, 0).UTC()}, *out, *host, flag.Args()); err != nil {
		log.Fatal("dist: ", err)
	}
}

// run packs programs, each given as OS/ARCH=PATH. The working directory is the repository's root.
func run(t target, out, host string, programs []string) (err error) {
	if t.version == "" || len(programs) == 0 {
		return errors.New("give -version, and each program as OS/ARCH=PATH")
	}
	if t.completions, err = os.MkdirTemp("", "completions"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(t.completions)) }()
	if err := errors.Join(writeCompletions(host, t.completions), os.MkdirAll(out, 0o755)); err != nil {
		return err
	}
	var sums strings.Builder
	for _, argument := range programs {
		platform, program, hasPath := strings.Cut(argument, "=")
		system, arch, hasArch := strings.Cut(platform, "/")
		if !hasPath || !hasArch {
			return fmt.Errorf("%q is not OS/ARCH=PATH", argument)
		}
		t.os, t.arch, t.program = system, arch, program
		for _, a := range t.artifacts() {
			sum, err := a.save(out)
			if err != nil {
				return fmt.Errorf("write %s: %w", a.name, err)
			}
			log.Print(filepath.Join(out, a.name))
			fmt.Fprintf(&sums, "%x  %s\n", sum, a.name)
		}
	}
	return os.WriteFile(filepath.Join(out, "SHA256SUMS"), []byte(sums.String()), 0o644)
}

// save writes the artifact into a folder, and returns its SHA-256.
func (a artifact) save(folder string) ([]byte, error) {
	f, err := os.Create(filepath.Join(folder, a.name))
	if err != nil {
		return nil, err
	}
	hash := sha256.New()
	err = errors.Join(a.write(io.MultiWriter(f, hash)), f.Close())
	return hash.Sum(nil), err
}

func writeCompletions(program, folder string) error {
	for _, shell := range []string{"bash", "zsh", "fish"} {
		script, err := exec.Command(program, "completion", shell).Output()
		if err != nil {
			return fmt.Errorf("run %s completion %s: %w", program, shell, err)
		}
		if err := os.WriteFile(filepath.Join(folder, shell), script, 0o644); err != nil {
			return err
		}
	}
	return nil
}
