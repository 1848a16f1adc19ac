package main

import (
	"archive/tar"
	"archive/zip"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
	"time"
)

// file is a member of an archive or of an image's layer.
type file struct {
	name    string // a folder's name ends with a slash
	mode    int64
	owner   int
	content []byte
}

// tracked returns the repository's files at or below the paths, in git's order. Files that git does not know, such as secrets, stay out.
func tracked(paths ...string) ([]file, error) {
	names, err := output("git", append([]string{"ls-files", "-z", "--"}, paths...)...)
	if err != nil {
		return nil, err
	}
	var files []file
	for name := range strings.SplitSeq(strings.TrimSuffix(string(names), "\x00"), "\x00") {
		content, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		files = append(files, file{name: name, mode: 0o644, content: content})
	}
	return files, nil
}

// moved replaces the folder from at the beginning of each name.
func moved(files []file, from, to string) []file {
	for i, f := range files {
		files[i].name = path.Join(to, strings.TrimPrefix(f.name, from))
	}
	return files
}

// archiveWriter returns the writer of an archive that has the program, its licences and its manual, below one folder.
func (t *target) archiveWriter(programName string, write func(io.Writer, []file, time.Time) error) func(io.Writer) error {
	return func(w io.Writer) error {
		program, err := os.ReadFile(t.program)
		if err != nil {
			return err
		}
		files, err := tracked("CHANGELOG.md", "LICENSE", "README.md", "README.zh-CN.md", "SECURITY.md", "docs", "deploy")
		if err != nil {
			return err
		}
		files = append(files, file{name: licencesFile, mode: 0o644, content: t.licences()}, file{name: programName, mode: 0o755, content: program})
		return write(w, moved(files, "", t.name()), t.time)
	}
}

// writeChart packs the Helm chart. `helm package` would add the present time.
func (r *release) writeChart(w io.Writer) error {
	const folder = "deploy/helm/metaq"
	files, err := tracked(folder, "LICENSE")
	if err != nil {
		return err
	}
	return writeTarGz(w, moved(files, folder, "metaq"), r.time)
}

// writeJava packs the Maven repository that sdk/java/dist has made.
func (r *release) writeJava(w io.Writer) error {
	var files []file
	repository := os.DirFS(r.java)
	err := fs.WalkDir(repository, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := fs.ReadFile(repository, name)
		files = append(files, file{name: name, mode: 0o644, content: content})
		return err
	})
	if err != nil {
		return err
	}
	return writeZip(w, files, r.time)
}

func writeTarGz(w io.Writer, files []file, modified time.Time) error {
	compressed := gzip.NewWriter(w)
	return errors.Join(writeTar(compressed, files, modified), compressed.Close())
}

func writeTar(w io.Writer, files []file, modified time.Time) error {
	archive := tar.NewWriter(w)
	for _, f := range files {
		err := archive.WriteHeader(&tar.Header{Name: f.name, Mode: f.mode, Uid: f.owner, Gid: f.owner, Size: int64(len(f.content)), ModTime: modified})
		if err == nil {
			_, err = archive.Write(f.content)
		}
		if err != nil {
			return err
		}
	}
	return archive.Close()
}

func writeZip(w io.Writer, files []file, modified time.Time) error {
	archive := zip.NewWriter(w)
	for _, f := range files {
		header := zip.FileHeader{Name: f.name, Method: zip.Deflate, Modified: modified}
		header.SetMode(fs.FileMode(f.mode))
		member, err := archive.CreateHeader(&header)
		if err == nil {
			_, err = member.Write(f.content)
		}
		if err != nil {
			return err
		}
	}
	return archive.Close()
}
