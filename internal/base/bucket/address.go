package bucket

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"strings"

	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// location is the parsed address of a bucket.
type location struct {
	endpoint, bucket string
	region           string // empty if not given
	secure           bool
	virtual          bool // requests name the bucket in the host, not in the path
}

var (
	// bucketHost finds the bucket in front of the label with which services begin their endpoints.
	bucketHost     = regexp.MustCompile(`^(.+?)\.((?:s3[.-]|s3express-|oss-|cos\.|obs\.|storage\.googleapis\.com).*)$`)
	amazonRegional = regexp.MustCompile(`^s3\.(dualstack\.)?[a-z]+(-[a-z]+)+-\d+\.amazonaws\.com(\.cn)?$`)
	// virtualOnly are the endpoints of Alibaba OSS, Tencent COS and Huawei OBS.
	virtualOnly = regexp.MustCompile(`^((s3\.)?oss-.+\.aliyuncs|cos\..+\.myqcloud|obs\..+\.myhuaweicloud)\.com(:\d+)?$`)
)

// locate parses the address of a bucket. Its errors never quote the whole address, which may contain secrets.
func locate(address string) (location, error) {
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" || u.Scheme != "https" && u.Scheme != "http" {
		return location{}, errors.New("it is neither https://host/bucket nor https://bucket.host")
	}
	query := u.Query()
	for name := range query {
		if name != "region" && name != "style" {
			return location{}, fmt.Errorf("there is no parameter %q, only region and style", name)
		}
	}
	at := location{endpoint: strings.ToLower(u.Host), bucket: strings.Trim(u.Path, "/"), region: query.Get("region"), secure: u.Scheme == "https"}
	style := query.Get("style")
	switch {
	case style != "" && style != "path" && style != "virtual":
		return location{}, fmt.Errorf("style is %q: it has to be path or virtual", style)
	case style == "virtual" && net.ParseIP(u.Hostname()) != nil:
		return location{}, fmt.Errorf("style=virtual needs a host name, not %s", u.Hostname())
	}
	at.virtual = style == "virtual" || style == "" && (at.bucket == "" || virtualOnly.MatchString(at.endpoint))
	if at.bucket == "" {
		if parts := bucketHost.FindStringSubmatch(at.endpoint); parts != nil {
			at.bucket, at.endpoint = parts[1], parts[2]
		} else if style == "virtual" && strings.Contains(at.endpoint, ".") {
			at.bucket, at.endpoint, _ = strings.Cut(at.endpoint, ".")
		} else {
			return location{}, fmt.Errorf("%s names no bucket: add /bucket, or ?style=virtual if the host begins with it", u.Host)
		}
	}
	if err := s3utils.CheckValidBucketName(at.bucket); err != nil {
		return location{}, fmt.Errorf("%q at %s: %w", at.bucket, at.endpoint, err)
	}
	if style == "" && at.secure && strings.Contains(at.bucket, ".") {
		at.virtual = false // a wildcard certificate covers one label
	}
	return at, nil
}
