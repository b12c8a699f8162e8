/* user_data_remote.h - the steps that undelete, restore, export and import share (user_data.h). Blocks. */
#ifndef ROOST_CLI_USER_DATA_REMOTE_H
#define ROOST_CLI_USER_DATA_REMOTE_H

#include "master_call.h"

/* Receives a sentence about data that has not been restored or imported. TEXT is lent for the call. */
struct omission_sink {
	void (*report)(void *arg, const char *text);
	void *arg;
};

/* Send ACTION of user_data_wire.h with the further ARGUMENTS, which are given and may be NULL. The result is that of
 * master_call_send(). */
json_t *user_data_send(struct master_call *c, const char *action, json_t *arguments, struct fault *why);

/* Whether the servers still keep the data that they set aside when the change DELETION deleted USER, whose INBOX had
 * that name. A server that does not answer is expected to have its part, but one of an earlier release is not. */
bool user_data_has_remains(const struct config *config, const char *user, struct bytes inbox, uint64_t deletion);
/* Wait until every server has given that data to the revived USER. The result is whether all have done so. */
bool user_data_return_remains(const struct config *config, const char *user, struct omission_sink to);
/* Add the IDENTITIES that the user lacks. They have the form of user_data_wire.h, and are borrowed. */
bool user_data_add_identities(struct master_call *c, json_t *identities, struct omission_sink to, size_t *added_r,
                              struct fault *why);
/* Create ALIAS for USER. An alias that has other recipients by now is not changed, and is reported. */
bool user_data_add_alias(const struct config *config, const char *user, const char *alias, struct omission_sink to,
                         bool *is_added_r, struct fault *why);

#endif
