layer_sources += files(
  'dir_claim.c',
  'dir_commands.c',
  'dir_digests.c',
  'dir_frontends.c',
  'dir_nodes.c',
  'dir_ranges.c',
  'dir_registry.c',
  'dir_resume.c',
  'dir_rival.c',
  'dir_session.c',
  'dir_stream.c',
  'dir_terms.c',
)
