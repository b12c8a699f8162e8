/* fe_policy.h - the policy service for Postfix, at `policy_listen`. */
#ifndef ROOST_FRONTEND_POLICY_FE_POLICY_H
#define ROOST_FRONTEND_POLICY_FE_POLICY_H

extern const struct fe_part fe_policy_part;

#endif
