// Package textfile reads text as editors and shells save it: UTF-8 or UTF-16, with or without a byte order mark, and with any line ends.
// Its errors quote nothing of the text, which may be a secret.
package textfile
