layer_sources += files(
  'cmd_recording.c',
  'cmd_trace.c',
  'sender_evidence.c',
  'story_advice.c',
  'story_follow.c',
  'story_hosts.c',
  'story_http.c',
  'story_legacy.c',
  'story_mta.c',
  'story_print.c',
  'story_select.c',
  'story_verdicts.c',
)
