/* mime_topic.h - the part of a subject that stays the same throughout a conversation. Pure. */
#ifndef ROOST_PROTOCOL_MIME_MIME_TOPIC_H
#define ROOST_PROTOCOL_MIME_MIME_TOPIC_H

#include "buffer.h"

/* Append the topic of BASE, a result of mime_base_subject(). Hashes of topics are stored, so the rule must stay. */
void mime_topic(struct bytes base, struct buffer *to);

#endif
