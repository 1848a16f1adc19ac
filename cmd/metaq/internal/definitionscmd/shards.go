package definitionscmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/definitions"
)

// shardNames lists the shards that the topics of a file name.
func (f *file) shardNames() (names []string) {
	for _, t := range f.Topics {
		names = append(names, t.Attributes[entry.AttributeShard])
		for shard, settings := range t.Shards {
			names = append(names, shard, settings.Attributes[entry.AttributeShard])
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "" })
}

// renameShards gives the shards of a file other names.
func (f *file) renameShards(to map[string]string) error {
	named := f.shardNames()
	for _, old := range slices.Sorted(maps.Keys(to)) {
		if !slices.Contains(named, old) || to[old] == "" {
			return cli.Usagef("--rename-shard %s=%s: write OLD=NEW with one of the file's shards, which are: %s", old, to[old], cmp.Or(strings.Join(named, ", "), "none"))
		}
	}
	renameHome := func(attributes map[string]string) {
		if name := to[attributes[entry.AttributeShard]]; name != "" {
			attributes[entry.AttributeShard] = name
		}
	}
	for i, t := range f.Topics {
		renameHome(t.Attributes)
		shards := map[string]definitions.TopicSettings{}
		for old, settings := range t.Shards {
			name := cmp.Or(to[old], old)
			if _, taken := shards[name]; taken {
				return cli.Usagef("--rename-shard: topic %s would have two entries for shard %s: rename both shards, or remove one entry from the file", t.Name, name)
			}
			renameHome(settings.Attributes)
			shards[name] = settings
		}
		f.Topics[i].Shards = shards
	}
	return nil
}

// explainShards adds the next step to the refusal of a file that names shards which the server lacks.
func explainShards(ctx context.Context, api apiclient.Doer, f *file, refused error) error {
	shards, err := apiclient.All[string](ctx, api, "/shards/names", 0)
	lacking := slices.DeleteFunc(f.shardNames(), func(name string) bool { return slices.Contains(shards, name) })
	if err != nil || len(shards) == 0 || len(lacking) == 0 {
		return refused
	}
	return fmt.Errorf("%w\nthe file names shards that this server lacks (%s): put their topics on its own shards, as with --rename-shard %s=%s",
		refused, strings.Join(lacking, ", "), lacking[0], shards[0])
}
