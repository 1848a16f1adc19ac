package doctor

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

// namedHolders is how many holders of a shard the doctor names.
const namedHolders = 3

// checkHolders names for whom messages stay, except those that take little space. A replica lists them only while its disk is nearly full.
func checkHolders(f *findings, dir string) {
	var list []sample.Holder
	if text, err := os.ReadFile(filepath.Join(dir, sample.HoldersFile)); err != nil || json.Unmarshal(text, &list) != nil {
		return
	}
	for i := 0; i < min(len(list), namedHolders) && !list[i].Lapsed && list[i].Bytes > list[0].Bytes/100; i++ {
		h := &list[i]
		f.add(Warn, "holders "+filepath.Base(dir), fmt.Sprintf("%s (%d messages)", h, h.Messages), h.Remedy()+"; metaq topic holders lists all")
	}
}
