package wire

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// Error is the reason for closing a channel or a connection.
type Error struct {
	Code   Code
	Text   string   // the reply text, such as "NOT_FOUND - no queue 'q'"
	Method MethodID // class and number of the method that failed, or 0
}

// Errorf returns an error whose text begins with the name of code. The text is valid UTF-8, and is cut to [MaxShortString] bytes.
func Errorf(code Code, method MethodID, format string, args ...any) *Error {
	return &Error{Code: code, Text: replyText(code.String() + " - " + fmt.Sprintf(format, args...)), Method: method}
}

// replyText makes text fit a close method. Texts quote names from clients, and the receiver may refuse a text that is not UTF-8.
func replyText(text string) string {
	text = strings.ToValidUTF8(text, string(utf8.RuneError))
	if len(text) <= MaxShortString {
		return text
	}
	end := MaxShortString
	for !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end]
}

func (e *Error) Error() string { return e.Text }

// CloseMethod returns the method that reports e, which happened on channel, and the channel to send it on. Every error on channel 0 closes
// the connection.
func (e *Error) CloseMethod(channel uint16) (uint16, Method) {
	if channel == 0 || e.Code.ClosesConnection() {
		return 0, &ConnectionClose{Code: e.Code, Text: e.Text, Method: e.Method}
	}
	return channel, &ChannelClose{Code: e.Code, Text: e.Text, Method: e.Method}
}
