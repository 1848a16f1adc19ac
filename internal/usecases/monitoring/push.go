package monitoring

import (
	"context"
	"fmt"
	"net/url"
	"time"

	bridge "go.opentelemetry.io/contrib/bridges/prometheus"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlpmetric/otlpmetrichttp"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"go.opentelemetry.io/otel/sdk/resource"
)

// Push sends all metrics of the named node to an OTLP/HTTP endpoint after each interval, until ctx ends. They are cumulative, so the next
// push makes up for one that fails. An endpoint without a path gets OTLP's standard path, as OTEL_EXPORTER_OTLP_ENDPOINT does.
func (e *Exporter) Push(ctx context.Context, endpoint, node string, interval time.Duration) error {
	if u, err := url.Parse(endpoint); err == nil && (u.Path == "" || u.Path == "/") {
		u.Path = "/v1/metrics"
		endpoint = u.String()
	}
	exporter, err := otlpmetrichttp.New(ctx, otlpmetrichttp.WithEndpointURL(endpoint), otlpmetrichttp.WithRetry(otlpmetrichttp.RetryConfig{}))
	if err != nil {
		return fmt.Errorf("otlp-endpoint: %w", err)
	}
	producer := bridge.NewMetricProducer(bridge.WithGatherer(e))
	all := metricdata.ResourceMetrics{Resource: resource.NewSchemaless(append([]attribute.KeyValue{
		attribute.String("service.name", "metaq"), attribute.String("service.version", e.opts.Version), attribute.String("service.instance.id", node),
	}, resource.Environment().Attributes()...)...)}
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return exporter.Shutdown(context.WithoutCancel(ctx))
		case <-tick.C:
		}
		if all.ScopeMetrics, err = producer.Produce(ctx); err == nil {
			err = exporter.Export(ctx, &all)
		}
		if err != nil && ctx.Err() == nil {
			e.opts.Log.Warn("metrics not pushed to otlp-endpoint", "error", err)
		}
	}
}
