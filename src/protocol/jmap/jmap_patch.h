/* jmap_patch.h - the PatchObject of a /set (RFC 8620 section 5.3). Pure.
 *
 * A function that returns a string returns NULL on success. Otherwise the string is a static reason for invalidPatch,
 * which reads well after the quoted path, and *PATH_R is that path, borrowed from the patch. */
#ifndef ROOST_PROTOCOL_JMAP_PATCH_H
#define ROOST_PROTOCOL_JMAP_PATCH_H

#include "jmap_json.h"

/* Check what does not depend on the object: PATCH is an object, its escapes are valid, and no path is a prefix of
 * another. */
const char *jmap_patch_check(json_t *patch, struct bytes *path_r);

/* Check PATCH, and apply it to OBJECT, which then shares values with it. Null removes a member, except that a property
 * of OBJECT itself becomes null, so that the caller can give it its default. After a failure OBJECT is partly
 * changed. */
const char *jmap_patch_apply(json_t *object, json_t *patch, struct bytes *path_r);

/* Replace the content of PART with the first part of *PATH, unescaped, and remove that part and its slash from *PATH,
 * which has been checked. Returns whether another part follows. PART's memory is never NULL afterwards. */
bool jmap_patch_next(struct bytes *path, struct buffer *part);

#endif
