layer_sources += files(
  'call.c',
  'call_arguments.c',
  'call_places.c',
  'call_ticket.c',
)
