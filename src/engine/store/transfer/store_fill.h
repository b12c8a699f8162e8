/* store_fill.h - a partition that has received a snapshot without its packs is *filling*.
 *
 * It stores new entries, but writes no packs of its own. The master's packs are staged in DIR/filling, and installed
 * together. The filling ends when every message of the index has been looked up. Any thread, except where noted. */
#ifndef ROOST_STORE_TRANSFER_STORE_FILL_H
#define ROOST_STORE_TRANSFER_STORE_FILL_H

#include "store_types.h"

struct pack_target;
struct store;

/* The store_first_complete_lsn() of such a partition. No journal reaches it, so the member accepts no term. */
#define STORE_FILLING UINT64_MAX
#define STORE_FILL_DIR "filling"

bool store_is_filling(const struct store *s);
/* Whether it is filling, and its packs are not installed yet. */
bool store_awaits_packs(const struct store *s);
/* For tools. False with WHY: the partition in DIR is filling. */
bool store_check_filled(const char *dir, struct fault *why);

/* Called when S has been opened. It removes staged packs that are no longer needed. */
bool store_fill_open(struct store *s, struct fault *why);
/* The caller closes it. NULL with WHY. */
struct pack_target *store_fill_target(const struct store *s, struct fault *why);
/* T has all packs of one source: make them those of S. It blocks while their catalog is built. */
bool store_fill_install(struct store *s, struct pack_target *t, struct fault *why);
/* End the filling durably. Writer thread. */
bool store_fill_end(struct store *s, struct fault *why);

#endif
