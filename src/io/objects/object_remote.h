/* object_remote.h - lets other hosts read a member's directory of backups through its admin port
 * (docs/internals/formats.md, "Requests for a copy of the backups"). object_store_open() is the client. */
#ifndef ROOST_OBJECTS_OBJECT_REMOTE_H
#define ROOST_OBJECTS_OBJECT_REMOTE_H

#include "buffer.h"
#include "config.h"

#define OBJECT_REMOTE_SCHEME "roost://" /* HOST:PORT and an optional /PREFIX follow */
#define OBJECT_REMOTE_PATH "/backups"
#define OBJECT_REMOTE_FIELD "Roost-Request"

/* Carry out REQUEST, the value of that field, at the backup_url of C, and append the body of the response. It blocks.
 * False with WHY, which the client may see: the request was not made with a key of archive_key_file. */
bool object_remote_serve(const struct config *c, struct bytes request, struct buffer *to, struct fault *why);

#endif
