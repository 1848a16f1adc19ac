package cli

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/internal/base/textfile"
)

// The environment variables that say where a command connects, and as whom.
const (
	ServerVariable    = "METAQ_SERVER" // without it, that of RocketMQ's tools counts
	TokenVariable     = "METAQ_TOKEN"
	AccessKeyVariable = "METAQ_ACCESS_KEY"
	SecretKeyVariable = "METAQ_SECRET_KEY"
	ContextVariable   = "METAQ_CONTEXT"
	LoginFileVariable = "METAQ_LOGIN_FILE"
)

// Login is a credential: a session or token, or an access key with its secret. The zero value is none.
type Login struct {
	Token     string `json:"token,omitempty"`
	AccessKey string `json:"access_key,omitempty"`
	SecretKey string `json:"secret_key,omitempty"`
}

// loginFlags give a command a credential.
type loginFlags struct{ context, tokenFile, accessKey, secretKeyFile string }

func (f *loginFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.context, "context", "", "`NAME` of a login that metaq login has saved, or "+NoContext+"; also from $"+ContextVariable)
	cmd.Flags().StringVar(&f.tokenFile, "token-file", "", "`FILE` with an API token; or set $"+TokenVariable)
	cmd.Flags().StringVar(&f.accessKey, "access-key", "", "`NAME` of the user whose key signs the requests; or set $"+AccessKeyVariable)
	cmd.Flags().StringVar(&f.secretKeyFile, "secret-key-file", "", "`FILE` with the secret of that key; or set $"+SecretKeyVariable)
}

// hasCredential reports whether a flag other than --context names a credential.
func (f *loginFlags) hasCredential() bool { return f.tokenFile+f.accessKey+f.secretKeyFile != "" }

// read returns the credential of the flags or else, unless they name a context, that of the environment.
func (f *loginFlags) read(cmd *cobra.Command) (l Login, err error) {
	variable := func(name string) string { return strings.TrimSpace(os.Getenv(name)) }
	switch {
	case f.tokenFile != "" && f.accessKey+f.secretKeyFile != "":
		return l, Usagef("--token-file and a key are two credentials: give one of them")
	case f.tokenFile != "":
		l.Token, err = readSecret(cmd, "--token-file", f.tokenFile)
		return l, err
	case f.hasCredential():
		l.AccessKey, l.SecretKey = cmp.Or(f.accessKey, variable(AccessKeyVariable)), variable(SecretKeyVariable)
		if f.secretKeyFile != "" {
			l.SecretKey, err = readSecret(cmd, "--secret-key-file", f.secretKeyFile)
		}
	case f.context == "":
		l = Login{variable(TokenVariable), variable(AccessKeyVariable), variable(SecretKeyVariable)}
	}
	switch {
	case err != nil:
	case l.Token != "" && l.AccessKey != "":
		err = Usagef("$%s and $%s are two credentials: unset one of them", TokenVariable, AccessKeyVariable)
	case (l.AccessKey == "") != (l.SecretKey == ""):
		err = Usagef("a key needs both a name (--access-key or $%s) and a secret (--secret-key-file or $%s)", AccessKeyVariable, SecretKeyVariable)
	}
	return l, err
}

// readSecret reads a file with one line. An empty file is an error, because the command would run without a login.
func readSecret(cmd *cobra.Command, flag, file string) (string, error) {
	text, err := ReadText(cmd, file)
	if err != nil {
		return "", fmt.Errorf("%s: %w", flag, err)
	}
	secret, err := textfile.Secret([]byte(text))
	if err != nil {
		return "", fmt.Errorf("%s: %s: %w", flag, file, err)
	}
	return secret, nil
}
