package archivecmd

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"maps"
	"math"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/blocks"
	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/storage/object"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/message"
)

func newRead() *cobra.Command {
	cmd := &cobra.Command{
		Use: "read LOCATION", Short: "Print the messages of objects as lines of JSON, without a server",
		Long: "Print the messages of objects as lines of JSON, without a server.\n" +
			"LOCATION is the archive's address, a folder in it, or a file. A bucket's keys are in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.\n" +
			"Each queue comes in order. Objects of deleted topics are printed too, as long as they exist.",
		Example: "  metaq archive read /mnt/archive --topic orders\n  metaq archive read s3://archive/metaq > messages.jsonl",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	topic := cmd.Flags().String("topic", "", "print only the messages of this `TOPIC`")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return cli.Interruptible(cmd, func(ctx context.Context) error {
			from, objects, err := findObjects(ctx, args[0], *topic)
			if err != nil {
				return err
			}
			out := bufio.NewWriter(cmd.OutOrStdout())
			r := reader{out: out, topic: names.StoredTopic(*topic), seed: maphash.MakeSeed(), printed: map[uint64]message.Position{}}
			var broken []error
			for _, name := range objects {
				if err := r.read(ctx, from, name); errors.Is(err, object.ErrDamaged) {
					broken = append(broken, fmt.Errorf("%s: %w", name, err))
				} else if err != nil {
					return errors.Join(fmt.Errorf("%s: %w", name, err), out.Flush())
				}
			}
			return errors.Join(append(broken, out.Flush())...)
		})
	}
	return cmd
}

// findObjects lists the objects at an address in the order of their logs. Those in the folders of other topics are left out.
func findObjects(ctx context.Context, address, topic string) (from objectstore.Store, objects []string, err error) {
	if info, err := os.Stat(address); err == nil && !info.IsDir() {
		address, objects = filepath.Dir(address), []string{filepath.Base(address)}
	}
	if from, err = objectstore.Open(address, objectstore.Private, os.Getenv); err != nil || objects != nil {
		return from, objects, err
	}
	for file, err := range from.Walk(ctx) {
		if err != nil {
			return nil, nil, err
		}
		if folder := path.Base(path.Dir(file.Name)); strings.HasSuffix(file.Name, object.Suffix) && (topic == "" || folder == "." || folder == object.Folder(names.StoredTopic(topic))) {
			objects = append(objects, file.Name)
		}
	}
	slices.SortFunc(objects, func(a, b string) int {
		return cmp.Or(strings.Compare(withinCluster(a), withinCluster(b)), strings.Compare(a, b))
	})
	if len(objects) == 0 && topic != "" {
		return nil, nil, fmt.Errorf("%s has no objects of topic %s", from, topic)
	} else if len(objects) == 0 {
		return nil, nil, fmt.Errorf("%s has no objects: their names end in %s", from, object.Suffix)
	}
	return from, objects, nil
}

// withinCluster is the name of an object from its shard on. A restored copy continues the log of its original in another folder.
func withinCluster(name string) string {
	parts := strings.Split(name, "/")
	return strings.Join(parts[max(len(parts)-3, 0):], "/")
}

type reader struct {
	out   io.Writer
	topic string
	codec blocks.Codec

	// An orphan, or an object of a restored copy, has messages that another object has too.
	seed    maphash.Seed
	folder  string                      // of the last object, within its cluster
	printed map[uint64]message.Position // by the hash of the record, as far as the next objects may reach back
}

// forgetBefore drops the printed records that precede an object.
func (r *reader) forgetBefore(name string) {
	folder, file := path.Split(withinCluster(name))
	number, _, _ := strings.Cut(file, "-")
	first, _ := strconv.ParseInt(number, 10, 64) // 0 for a renamed file
	maps.DeleteFunc(r.printed, func(_ uint64, at message.Position) bool { return folder != r.folder || int64(at) < first })
	r.folder = folder
}

func (r *reader) read(ctx context.Context, from objectstore.Store, name string) error {
	r.forgetBefore(name)
	content, err := from.Get(ctx, name, object.MaxBytes)
	if err != nil {
		return err
	}
	_, err = object.Read(&r.codec, content, func(t *object.Table, list object.Messages) error {
		for i := 0; i < len(list) && (r.topic == "" || t.Topic == r.topic); i++ {
			var record message.Record
			if _, err := record.Parse(list[i].Record); err != nil {
				return err
			}
			hash := maphash.Bytes(r.seed, list[i].Record)
			if _, repeated := r.printed[hash]; repeated || list[i].Aborted {
				continue
			}
			r.printed[hash] = record.Position
			if err := cli.WriteJSONLine(r.out, browse.MessageOf(t.Shard, &record, math.MaxInt32)); err != nil {
				return err
			}
		}
		return ctx.Err()
	})
	return err
}
