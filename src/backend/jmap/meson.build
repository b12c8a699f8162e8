layer_sources += files(
  'jmap_call.c',
  'jmap_history.c',
  'jmap_states.c',
)
