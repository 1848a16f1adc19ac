package cli

import (
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/pflag"

	"github.com/metaqio/metaq/internal/base/units"
)

// unitValue is a flag whose value is parsed by package units.
type unitValue[T ~int | ~int32 | ~int64] struct {
	target *T
	kind   string
	parse  func(string) (int64, error)
	format func(int64) string
}

// Set implements [pflag.Value].
func (v unitValue[T]) Set(text string) error {
	n, err := v.parse(text)
	if err != nil {
		return err
	}
	if int64(T(n)) != n {
		return fmt.Errorf("%q is too large", text)
	}
	*v.target = T(n)
	return nil
}

// String implements [pflag.Value].
func (v unitValue[T]) String() string {
	if *v.target == 0 {
		return "0" // which the help does not show as a default
	}
	return v.format(int64(*v.target))
}

// Type implements [pflag.Value].
func (v unitValue[T]) Type() string { return v.kind }

// DurationVar defines a flag that takes 90s, 1h30m or 2d.
func DurationVar(flags *pflag.FlagSet, p *time.Duration, name string, value time.Duration, usage string) {
	DurationVarP(flags, p, name, "", value, usage)
}

// DurationVarP is DurationVar with a one-letter name.
func DurationVarP(flags *pflag.FlagSet, p *time.Duration, name, shorthand string, value time.Duration, usage string) {
	*p = value
	flags.VarP(unitValue[time.Duration]{p, "duration", func(text string) (int64, error) {
		d, err := units.ParseDuration(text)
		return int64(d), err
	}, func(n int64) string { return time.Duration(n).String() }}, name, shorthand, usage)
}

// DurationInVar defines a flag that holds a count of a unit of time. It takes that count, or a duration like 2d.
func DurationInVar[T int | int32 | int64](flags *pflag.FlagSet, p *T, name string, value T, unit time.Duration, usage string) {
	*p = value
	parse := orInteger(func(text string) (int64, error) { return units.ParseDurationIn(text, unit) })
	flags.Var(unitValue[T]{p, "duration", parse, func(n int64) string { return strconv.FormatInt(n, 10) }}, name, usage)
}

// SizeVar defines a flag that takes a number of bytes, or a size like 4KiB.
func SizeVar[T int | int32 | int64](flags *pflag.FlagSet, p *T, name string, value T, usage string) {
	*p = value
	flags.Var(unitValue[T]{p, "size", orInteger(units.ParseSize), units.FormatSize}, name, usage)
}

// orInteger reads a bare integer as every integer flag does, also in hexadecimal.
func orInteger(parse func(string) (int64, error)) func(string) (int64, error) {
	return func(text string) (int64, error) {
		if n, err := strconv.ParseInt(text, 0, 64); err == nil {
			return n, nil
		}
		return parse(text)
	}
}
