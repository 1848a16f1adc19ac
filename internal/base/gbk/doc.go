// Package gbk decodes message bodies in the Chinese character encoding GBK, for display. Producers on Chinese Windows send GBK when they
// use the platform's default character set.
package gbk
