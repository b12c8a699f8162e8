/* frontend_list.h - the stored list of frontends, one value for all of them (docs/internals/formats.md "Directory").
 * Pure. */
#ifndef ROOST_DIRECTORY_FRONTEND_LIST_H
#define ROOST_DIRECTORY_FRONTEND_LIST_H

#include "buffer.h"
#include "cursor.h"

/* Read the next frontend of a list. ADDRESSES_R is as services_write() writes it. False: there is none. */
bool frontend_list_next(struct cursor *list, struct bytes *name_r, struct bytes *addresses_r);
/* Append LIST with NAME at ADDRESSES, or without NAME if ADDRESSES is NULL. A list that already has MAX others loses
 * its oldest entry. */
void frontend_list_edit(struct buffer *to, struct bytes list, struct bytes name, const struct bytes *addresses,
                        size_t max);

#endif
