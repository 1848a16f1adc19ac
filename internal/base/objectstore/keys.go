package objectstore

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	keysParameter = "keys"
	// roleTime bounds a request for keys. Outside a cloud, nothing answers at the address of the metadata service.
	roleTime = 15 * time.Second
)

var errNoKeys = errors.New("give the keys of the bucket in the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and not in its address; " +
	"for those of a pod's or an instance's role, add ?keys=role")

// keysOf returns the keys that the parameters of an address ask for.
func keysOf(query url.Values, getenv func(string) string) (*credentials.Credentials, error) {
	access, secret := getenv("AWS_ACCESS_KEY_ID"), getenv("AWS_SECRET_ACCESS_KEY")
	switch {
	case query.Get(keysParameter) == "role":
		return roleKeys(getenv), nil
	case query.Has(keysParameter):
		return nil, fmt.Errorf("the parameter %s has only the value role", keysParameter)
	case access == "" || secret == "":
		return nil, errNoKeys
	}
	return credentials.NewStaticV4(access, secret, getenv("AWS_SESSION_TOKEN")), nil
}

// roleKeys are renewed by the library, which reads the variables of web identities and containers, and otherwise asks the instance's metadata service.
func roleKeys(getenv func(string) string) *credentials.Credentials {
	role := &credentials.IAM{Client: &http.Client{Timeout: roleTime, Transport: new(http.Transport)}} // no proxy reaches a local address
	switch {
	case getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		role.Endpoint, role.Client.Transport = getenv("AWS_ENDPOINT_URL_STS"), nil
	case cmp.Or(getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"), getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI")) == "":
		role.Endpoint = getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT")
	}
	return credentials.New(role)
}
