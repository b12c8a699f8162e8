layer_sources += files(
  'jmap_call.c',
  'jmap_history.c',
  'jmap_states.c',
)
layer_dirs = ['contacts', 'mailboxes', 'objects', 'push', 'reading', 'search', 'submission', 'writing']
