// Dist makes what people install: archives, Debian and RPM packages, container images and the Helm chart, with licences, bills of materials
// and checksums. `make dist` runs it. The same inputs give the same bytes.
package main

import (
	"crypto/sha256"
	"debug/buildinfo"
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

// release is what all files have in common.
type release struct {
	version   string
	time      time.Time
	java      string // folder with the Java libraries, if any
	generated string // folder for files that only the packages have
}

// number is the version without the commit that follows a plus.
func (r *release) number() string {
	number, _, _ := strings.Cut(r.version, "+")
	return number
}

// target is the program for one platform.
type target struct {
	*release
	os, arch  string
	program   string // path of the binary
	module    string
	libraries []library
}

// newTarget takes OS/ARCH=PATH.
func (r *release) newTarget(argument string) (*target, error) {
	platform, program, hasPath := strings.Cut(argument, "=")
	system, arch, hasArch := strings.Cut(platform, "/")
	if !hasPath || !hasArch {
		return nil, fmt.Errorf("%q is not OS/ARCH=PATH", argument)
	}
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return nil, err
	}
	libraries, err := linkedLibraries(info)
	if err != nil {
		return nil, fmt.Errorf("collect the licences of %s: %w", program, err)
	}
	return &target{release: r, os: system, arch: arch, program: program, module: info.Main.Path, libraries: libraries}, nil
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
		return []artifact{{t.name() + ".zip", t.archiveWriter("metaq.exe", writeZip)}, bill}
	}
	list := []artifact{{t.name() + ".tar.gz", t.archiveWriter("metaq", writeTarGz)}, bill}
	if t.os == "linux" {
		list = append(list,
			artifact{t.name() + ".deb", t.packageWriter("deb")},
			artifact{t.name() + ".rpm", t.packageWriter("rpm")},
			artifact{fmt.Sprintf("metaq-image-%s-%s.tar", t.version, t.arch), t.writeImage})
	}
	return list
}

func main() {
	var r release
	flag.StringVar(&r.version, "version", "", "the release's version, without a v")
	flag.StringVar(&r.java, "java", "", "a folder that sdk/java/dist has made")
	out := flag.String("out", "dist", "the folder to fill")
	host := flag.String("host", "bin/metaq", "a build for this machine, which prints the completion scripts")
	seconds := flag.Int64("time", time.Now().Unix(), "the time of all files, in seconds since 1970")
	flag.Parse()
	log.SetFlags(0)
	r.time = time.Unix(*seconds, 0).UTC()
	if err := r.run(*out, *host, flag.Args()); err != nil {
		log.Fatal("dist: ", err)
	}
}

// run packs programs, each given as OS/ARCH=PATH. The working directory is the repository's root.
func (r *release) run(out, host string, programs []string) (err error) {
	if r.version == "" || len(programs) == 0 {
		return errors.New("give -version, and each program as OS/ARCH=PATH")
	}
	if r.generated, err = os.MkdirTemp("", "dist"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(r.generated)) }()
	if err := errors.Join(writeCompletions(host, r.generated), os.MkdirAll(out, 0o755)); err != nil {
		return err
	}
	artifacts := []artifact{{"metaq-chart-" + r.version + ".tgz", r.writeChart}}
	if r.java != "" {
		artifacts = append(artifacts, artifact{"metaq-java-" + r.version + ".zip", r.writeJava})
	}
	for _, argument := range programs {
		t, err := r.newTarget(argument)
		if err != nil {
			return err
		}
		artifacts = append(artifacts, t.artifacts()...)
	}
	var sums strings.Builder
	for _, a := range artifacts {
		sum, err := a.save(out)
		if err != nil {
			return fmt.Errorf("write %s: %w", a.name, err)
		}
		log.Print(filepath.Join(out, a.name))
		fmt.Fprintf(&sums, "%x  %s\n", sum, a.name)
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
		script, err := output(program, "completion", shell)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(folder, shell), script, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func output(program string, args ...string) ([]byte, error) {
	cmd := exec.Command(program, args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("run %s: %w", cmd, err)
	}
	return out, nil
}
