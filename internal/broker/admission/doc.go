// Package admission decides whether an identity may perform an action on a resource. [Check] is the only place that does.
//
// The broker's operations call Check with the identity of their caller. Administrative use cases call it through Broker.Admit. To add a kind of
// restriction, add a rule to Check. To add an operation, choose an [Action], or add one to the table in action.go.
package admission
