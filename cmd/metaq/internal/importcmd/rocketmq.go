package importcmd

import (
	"crypto/tls"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/textfile"
	"github.com/metaqio/metaq/internal/tools/importer/source"
	"github.com/metaqio/metaq/internal/transport/certificate"
)

// foreignTime bounds a request to RocketMQ or Kafka.
const foreignTime = 30 * time.Second

// rocketMQFlags say how to connect to RocketMQ. Their names begin with side, which is "from" or "to".
type rocketMQFlags struct {
	side                                       string
	nameservers, accessKey, secretFile, caFile string
	tls, insecure                              bool
}

func addRocketMQFlags(cmd *cobra.Command, side, help string) *rocketMQFlags {
	f, set := &rocketMQFlags{side: side}, cmd.Flags()
	set.StringVar(&f.nameservers, side, "", help)
	set.StringVar(&f.accessKey, side+"-access-key", "", "access `KEY` of an administrator of RocketMQ")
	set.StringVar(&f.secretFile, side+"-secret-file", "", "`FILE` with its secret")
	set.BoolVar(&f.tls, side+"-tls", false, "use TLS with RocketMQ, and verify it by the system's certificate authorities")
	set.StringVar(&f.caFile, side+"-tls-ca", "", "use TLS with RocketMQ, and verify it by the certificates in a PEM `FILE`")
	set.BoolVar(&f.insecure, side+"-tls-insecure", false, "use TLS with RocketMQ without verifying it")
	return f
}

func (f *rocketMQFlags) options(cmd *cobra.Command) (o source.Options, err error) {
	o.Timeout, o.Credentials.AccessKey, o.KeyFlags = foreignTime, f.accessKey, fmt.Sprintf("--%s-access-key and --%[1]s-secret-file", f.side)
	switch {
	case (f.accessKey == "") != (f.secretFile == ""):
		return o, cli.Usagef("%s go together", o.KeyFlags)
	case f.caFile != "" && f.insecure:
		return o, cli.Usagef("--%s-tls-ca verifies RocketMQ, and --%[1]s-tls-insecure does not: give one of them", f.side)
	case f.tls || f.insecure || f.caFile != "":
		o.TLS = &tls.Config{InsecureSkipVerify: f.insecure}
	}
	if f.caFile != "" {
		if o.TLS.RootCAs, err = certificate.ReadRoots(f.caFile); err != nil {
			return o, fmt.Errorf("--%s-tls-ca: %w", f.side, err)
		}
	}
	if f.secretFile != "" {
		content, err := cli.ReadFile(cmd, f.secretFile, textfile.MaxBytes)
		if err == nil {
			o.Credentials.SecretKey, err = textfile.Secret(content)
		}
		if err != nil {
			return o, fmt.Errorf("--%s-secret-file: %w", f.side, err)
		}
	}
	if f.nameservers != "" {
		addresses, err := cli.ParseAddresses(f.nameservers, cli.DefaultPort)
		o.Nameservers = addresses.HostPorts()
		return o, err
	}
	return o, nil
}
