unit_tests = {
  'ballot': ['replica'],
  'comparison': ['member'],
  'histories': ['store', 'directory'],
  'listed': ['member'],
  'moving_trees': ['member'],
  'pipeline': ['member', 'store'],
  'replica': ['replica'],
  'resume': ['replica'],
}
