unit_tests = {
  'ballot': ['replica'],
  'comparison': ['member'],
  'fitness': ['replica'],
  'relief': ['replica'],
  'copy_pace': ['member'],
  'histories': ['store', 'directory'],
  'listed': ['member'],
  'moving_trees': ['member'],
  'pipeline': ['member', 'store'],
  'replica': ['replica'],
  'resume': ['replica'],
  'safety_rules': ['member', 'directory'],
}
