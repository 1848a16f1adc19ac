package definitionscmd

import (
	"context"
	"errors"
	"fmt"
	"regexp"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/base/textfile"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/amqp/rabbitfile"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// file is the content of a definitions file.
type file struct {
	queues.Definitions
	Access       []account     `json:"access,omitempty"`
	Applications []application `json:"applications,omitempty"`
	AlarmRules   []alarmRule   `json:"alarm_rules,omitempty"`
}

// maxFile is above the limit of other text files, which a topics.json reaches with 3,000 topics.
const maxFile = 64 << 20

// maxValues is reached by a topics.json with about 100,000 topics. The parser takes 200 bytes for each value.
const maxValues = 1 << 21

// metadataKey finds what only RocketMQ's files have.
var metadataKey = regexp.MustCompile(`(?i)[{,]\s*["']?(topicConfigTable|subscriptionGroupTable)["']?\s*:`)

// rabbitKey finds what only RabbitMQ's files have. In MetaQ's files it can be the name of a header or an argument.
var rabbitKey = regexp.MustCompile(`(?i)"(rabbit(mq)?_version|vhosts|users|permissions|policies|(global_)?parameters|durable|destination_type)"\s*:`)

// ownKey finds what only MetaQ's files have.
var ownKey = regexp.MustCompile(`"(topics|groups|access|applications|alarm_rules)"\s*:\s*\[\s*\{`)

// readFile reads a definitions file of MetaQ or RocketMQ into f, or one of RabbitMQ into rabbit.
func readFile(ctx context.Context, c cli.Call, name string) (f file, rabbit *rabbitfile.File, err error) {
	text, err := readText(c.Cmd, name)
	switch {
	case err != nil:
	case metadataKey.MatchString(text):
		f, err = readMetadata(ctx, c, name, text)
		return f, nil, err
	default:
		if err = daemon.ReadDocument(text, &f); err != nil && rabbitKey.MatchString(text) && !ownKey.MatchString(text) {
			f = file{}
			rabbit, err = rabbitfile.Parse([]byte(text))
		}
	}
	if _, large := errors.AsType[*bounded.Error](err); large {
		err = fmt.Errorf("%w: split the file", err)
	}
	if err != nil {
		return f, nil, cli.Usagef("%s: %w", name, err)
	}
	return f, rabbit, nil
}

func readText(cmd *cobra.Command, name string) (string, error) {
	in, err := cli.Open(cmd, name)
	if err != nil {
		return "", err
	}
	defer in.Close()
	content, err := bounded.ReadAll(in, maxFile)
	if err != nil {
		return "", err
	}
	text, err := textfile.Decode(content)
	if err != nil {
		return "", err
	}
	return text, bounded.Check(bounded.CountYAML(text), maxValues, "names and values")
}

func readMetadata(ctx context.Context, c cli.Call, name, text string) (file, error) {
	shards, err := apiclient.All[string](ctx, c, "/shards/names", 0)
	if err != nil {
		return file{}, err
	}
	set, summed, err := definitions.ReadMetadata([]byte(text), int32(max(len(shards), 1)))
	if err != nil {
		return file{}, cli.Usagef("%s: %w", name, err)
	}
	if summed && len(shards) > 1 {
		cli.Done(c.Cmd, "%s has the sum of all brokers' queues: it is divided among the %d shards, and rounded up", name, len(shards))
	}
	return file{Definitions: queues.Definitions{Set: set}}, nil
}
