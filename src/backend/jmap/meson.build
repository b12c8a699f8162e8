layer_sources += files(
  'jmap_arguments.c',
  'jmap_call.c',
  'jmap_dispatch.c',
  'jmap_history.c',
  'jmap_places.c',
)
