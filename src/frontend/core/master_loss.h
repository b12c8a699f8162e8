/* master_loss.h - whether a command whose connection to a master has ended may be sent to the next master. A command
 * that crashes one member would crash the others, too. Pure. */
#ifndef ROOST_FRONTEND_LINK_MASTER_LOSS_H
#define ROOST_FRONTEND_LINK_MASTER_LOSS_H

#include "bytes.h"

enum master_end {
	MASTER_VANISHED, /* without notice */
	MASTER_LEFT,     /* with notice: a hand-over, a stop or a move */
	MASTER_CRASHED,  /* it has named the command as the cause of its crash */
};

/* Of one command. Zero-initialise. */
struct master_losses {
	bool has_death; /* the last master that had the command vanished, */
	uint64_t epoch; /* in this epoch */
};

/* What a master's closing line means. TEXT is that of IMAP's BYE or of LMTP's 421. */
enum master_end master_end_of(struct bytes text);
/* Record that a connection, made in EPOCH, has ended while the command was under way. Returns NULL if the command may
 * be sent again, else the reason for the client, as static text. */
const char *master_losses_add(struct master_losses *m, enum master_end end, uint64_t epoch);

#endif
