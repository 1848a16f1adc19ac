package message_test

import (
	"fmt"

	"github.com/metaqio/metaq/message"
)

func ExampleKeySequence() {
	var keys message.KeySequence
	first, second := keys.Append(nil), keys.Append(nil)
	fmt.Println(len(first), string(first) == string(second))
	// Output: 32 false
}
