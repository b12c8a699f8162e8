unit_tests = {
  'ballot': ['replica'],
  'comparison': ['member'],
  'histories': ['store', 'directory'],
  'listed': ['member'],
  'moving_trees': ['member'],
  'replica': ['replica'],
}
