layer_sources += files(
  'histogram.c',
  'metric.c',
  'metric_page.c',
  'metric_table.c',
  'outcome_row.c',
  'outcome_trend.c',
)
