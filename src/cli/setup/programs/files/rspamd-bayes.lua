-- From `roost setup`: supplies the Bayes classifier with examples of good mail.
-- Users move mostly spam, but the classifier needs both kinds. So it also learns verified mail with a negative
-- score, as long as that is not far ahead of the spam. Spam is learned only from users.

local MAX_HAM_LEAD = 200

return function(task)
  local function learned(name)
    return task:get_mempool():get_variable(name, 'int64') or 0
  end
  if task:cache_get('roost_verified_from') and task:has_symbol('R_SPF_ALLOW') and task:get_metric_score()[1] < 0 and
      task:get_metric_action() == 'no action' and learned('ham_learns') < learned('spam_learns') + MAX_HAM_LEAD then
    return 'ham'
  end
end
