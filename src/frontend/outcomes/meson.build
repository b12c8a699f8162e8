layer_sources += files(
  'outcomes.c',
  'outcomes_complaint.c',
  'outcomes_probe.c',
  'outcomes_report.c',
  'reply_outcome.c',
)
