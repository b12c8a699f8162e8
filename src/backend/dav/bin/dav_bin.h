/* dav_bin.h - the actions of dav_manage_wire.h that use the bin (collection_bin.h). False: the call has failed. */
#ifndef ROOST_BACKEND_DAV_BIN_H
#define ROOST_BACKEND_DAV_BIN_H

#include "collection_bin.h"
#include "dav_manage.h"

bool manage_bin(struct manage_call *m);
bool manage_titles(struct manage_call *m);
bool manage_restore(struct manage_call *m);
bool manage_rewind(struct manage_call *m);
bool manage_reinvite(struct manage_call *m);

/* For the files of this folder. A version's id is "REMOVED:UID:SUFFIX", like that of an expunged message. */
struct version_id {
	uint64_t removed, uid;
	struct bytes suffix; /* of the collection's name, after the root */
};
bool version_id_read(struct manage_call *m, struct bytes text, struct version_id *id_r);
/* Whether CURRENT is an active meeting that a backup has brought back, unannounced, after VERSION was removed. */
bool bin_is_from_backup(const struct resource *current, const struct resource *version);

#endif
