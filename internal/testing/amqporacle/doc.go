// Package amqporacle is a differential test of MetaQ against RabbitMQ 4.2, whose answers are taken as correct.
//
// A seed generates a sequence of right and wrong methods on two connections with two channels each. After each method, the test compares all
// that the server has sent, and the counts of all queues. Each difference needs an entry in differences_test.go, which names a row of the table
// in docs/reference/amqp.md. The generators leave out what has no single right answer, such as the order among competing consumers.
//
// By default, RabbitMQ's answers come from a recording of a few sequences. `.ci/run full rabbitmq` plays more against a running RabbitMQ, and
// -seed and -sequences choose others. A change of the generators needs a new recording:
//
//	go test ./internal/testing/amqporacle -rabbitmq "$(scripts/rabbitmq)" -record
package amqporacle
