// Package gbk makes message bodies in GBK readable. Producers on Chinese Windows send it when they use the platform's default character set.
package gbk
