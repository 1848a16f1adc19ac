package archivecmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/blocks"
	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/base/place"
	"github.com/metaqio/metaq/internal/storage/object"
	"github.com/metaqio/metaq/internal/usecases/manage"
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
			r := reader{out: out, topic: names.StoredTopic(*topic), last: map[queueOf]message.Position{}}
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
func findObjects(ctx context.Context, address, topic string) (from place.Place, objects []string, err error) {
	if info, err := os.Stat(address); err == nil && !info.IsDir() {
		address, objects = filepath.Dir(address), []string{filepath.Base(address)}
	}
	if from, err = place.Open(address, place.Private, os.Getenv); err != nil || objects != nil {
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
	if slices.Sort(objects); len(objects) == 0 && topic != "" {
		return nil, nil, fmt.Errorf("%s has no objects of topic %s", from, topic)
	} else if len(objects) == 0 {
		return nil, nil, fmt.Errorf("%s has no objects: their names end in %s", from, object.Suffix)
	}
	return from, objects, nil
}

type queueOf struct {
	folder, topic string
	id            int32
}

type reader struct {
	out   io.Writer
	topic string
	codec blocks.Codec
	last  map[queueOf]message.Position // an orphan has messages that a later object has too
}

func (r *reader) read(ctx context.Context, from place.Place, name string) error {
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
			if q := (queueOf{path.Dir(t.Name), t.Topic, record.QueueID}); record.Position > r.last[q] {
				r.last[q] = record.Position
				if err := cli.WriteJSONLine(r.out, manage.MessageOf(t.Shard, &record, math.MaxInt32)); err != nil {
					return err
				}
			}
		}
		return ctx.Err()
	})
	return err
}
