/* imap_writer.h - pieces of responses, appended to a buffer. What comes from outside goes only through these, which
 * pick atom, quoted or literal, and never put CR, LF or NUL into a line. Pure. */
#ifndef ROOST_IMAP_WRITER_H
#define ROOST_IMAP_WRITER_H

#include "buffer.h"

/* An atom if it can be one, else quoted, else a literal ({n}, or {n+} where NON_SYNC: towards a server). */
void imap_write_astring(struct buffer *to, struct bytes s, bool non_sync);
/* The same for a mailbox name, which may be quoted UTF-8 where the client has enabled that. */
void imap_write_mailbox(struct buffer *to, struct bytes name, bool is_utf8);
/* Quoted or literal. */
void imap_write_string(struct buffer *to, struct bytes s, bool non_sync);
/* NIL where S.p is NULL, else a string; one with NUL in it as a literal8 (RFC 3516). */
void imap_write_nstring8(struct buffer *to, struct bytes s);
/* NIL where S.p is NULL, else a string. */
void imap_write_nstring(struct buffer *to, struct bytes s);
/* A literal's announcement "{n}" and CRLF; the bytes follow as the caller likes. */
void imap_write_literal_head(struct buffer *to, uint64_t n, bool non_sync);
/* The tag of INPROGRESS, quoted; NIL for one with "]", which would end the response code for a client (RFC 9585 section
 * 4). */
void imap_write_progress_tag(struct buffer *to, struct bytes tag);
/* Text for humans behind a status: controls and 8-bit become '?', cut at 512 bytes. */
void imap_write_text(struct buffer *to, struct bytes text);
/* "(\Seen \Recent)": system flags (imap_flags.h), and \Recent if IS_RECENT. */
void imap_write_flags(struct buffer *to, uint32_t flags, bool is_recent);
/* Add NAME to the list that TO ends with. */
void imap_add_flag(struct buffer *to, struct bytes name);

#endif
