layer_sources += files(
  'fe_knock.c',
  'outcomes.c',
  'outcomes_complaint.c',
  'outcomes_probe.c',
  'outcomes_report.c',
  'reply_outcome.c',
)
