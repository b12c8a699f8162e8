/* restore_settings.h - quotas and subscriptions from a backup, where the running cluster has none. Both functions print
 * what they restore. NAMES is the administrator's namespace at the daemon. */
#ifndef ROOST_VERBS_RESTORE_SETTINGS_H
#define ROOST_VERBS_RESTORE_SETTINGS_H

#include "imap_admin.h"
#include "names.h"
#include "store_view.h"

/* Set the limits that the backup V has for ROOT, an internal name, and the mailboxes below it. Existing quota roots are
 * kept. Call it after restoring the mail, which may exceed a limit. */
bool restore_quotas(struct imap_client *to, const struct names *names, struct store_view *v, struct bytes root,
                    struct fault *why);
/* Log in at AT for the owner of INBOX and add the subscriptions that V has, unless the user has any. */
bool restore_subscriptions(const struct services *at, const struct names *names, struct store_view *v,
                           struct bytes inbox, struct fault *why);

#endif
