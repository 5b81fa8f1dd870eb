#include "kvhost/plugin.hpp"

#include "prometheus_exporter.hpp"

KVHOST_PLUGIN("org.kvhost.metrics-prometheus", KVHOST_VERSION,
              kvhost::exporter<kvhost::prometheus_exporter::PrometheusExporter>(
                  "prometheus",
                  "serves the node's metrics at /metrics in the Prometheus text format",
                  KVH_COMPONENT_GUARDS_PORT));
