/* known_epochs.h - the epochs of servers as a daemon received them last. It sends them in an option of XSERVE, so that
 * a mupdate server can notice that its records are older. Pure. */
#ifndef ROOST_MUPDATE_KNOWN_EPOCHS_H
#define ROOST_MUPDATE_KNOWN_EPOCHS_H

#include "buffer.h"
#include "map.h"

#define KNOWN_EPOCHS_OPTION "epochs"

/* All zeros: none is known. */
struct known_epochs {
	struct map servers; /* uint64_t by name */
};

void known_epochs_fini(struct known_epochs *k);
/* Epoch 0, of a server without a record, does not replace what is known. */
void known_epochs_set(struct known_epochs *k, struct bytes server, uint64_t epoch);
/* Append the option to OPTIONS (option_words.h), with as many servers as every mupdate server accepts. */
void known_epochs_add_option(const struct known_epochs *k, struct buffer *options);
/* Take the first server off *VALUE, the option's value; *SERVER_R borrows from it. False: at the end, or malformed. */
bool known_epochs_next(struct bytes *value, struct bytes *server_r, uint64_t *epoch_r);

#endif
