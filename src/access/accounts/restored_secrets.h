/* restored_secrets.h - names the file that marks a host whose restore has brought back secrets that were replaced.
 *
 * The restore creates it beside the daemons' configuration, the daemons report it in their status, and `roost setup
 * new-secrets` removes it. It is not in the registry, because no daemon runs during a restore. */
#ifndef ROOST_ACCOUNTS_RESTORED_SECRETS_H
#define ROOST_ACCOUNTS_RESTORED_SECRETS_H

#define RESTORED_SECRETS_FILE "old-secrets-restored"

#endif
