/* next_message.h - predicts where Roost puts the next message for an address. The frontends' own lookup decides, and
 * the users' forwarding is followed. In a dry run, it sees the records that the run would have written. */
#ifndef ROOST_CLI_NEXT_MESSAGE_H
#define ROOST_CLI_NEXT_MESSAGE_H

#include "site_import.h"

/* The texts are in the run's arena. */
struct mail_fate {
	struct virtual_words mailboxes, outside; /* users' names, and addresses in lower case; one for each copy */
	bool is_discarded, is_deferred;
};

struct next_message {
	struct site_import *run;
	const char *address;
	struct mail_fate fate;
};

/* Set the fate of each struct next_message in MESSAGES. False with WHY: the registry has failed. */
bool next_messages_predict(struct site_import *run, const struct site_list *messages, struct fault *why);

#endif
