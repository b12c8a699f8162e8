/* packed_message.h - a message as an item of a pack, with its large attachments as items of their own
 * (docs/internals/formats.md, "Packs"). */
#ifndef ROOST_STORE_PACK_PACKED_MESSAGE_H
#define ROOST_STORE_PACK_PACKED_MESSAGE_H

#include "pack_job.h"
#include "pack_reader.h"

#define ATTACHMENT_MIN (32u << 10) /* bytes of base64; a shorter one is not worth a read of its own */

/* What is stored beside a message's bytes. */
struct packed_message {
	uint64_t hash;
	uint32_t size;
	epoch_t epoch; /* of its entry */
	struct bytes structure;
	struct bytes runs; /* where its attachments belong */
	bool is_stub;      /* the item has only this head, because the message is in the archive */
};

/* Fill ITEM with MESSAGE, which HEAD describes except for its runs, and store the attachments. False: the message does
 * not have HEAD's hash. For a stub, MESSAGE is ignored. */
bool packed_message_write(struct pack_job *j, const struct packed_message *head, struct bytes message,
                          struct pack_item *item);
/* Decode an item's head, without the size that precedes it. It is borrowed. False: it is damaged. */
bool packed_message_decode(struct bytes head, struct packed_message *m_r);

/* The head of the message at which R is positioned, valid until the next call with R. */
enum pack_result packed_message_head(struct pack_reader *r, struct packed_message *m_r, struct fault *why);
/* Append SIZE bytes from OFFSET of that message. A complete message is also compared with its hash. After a failure TO
 * may have additional bytes. */
enum pack_result packed_message_read(struct pack_reader *r, uint64_t offset, size_t size, struct buffer *to,
                                     struct fault *why);

#endif
