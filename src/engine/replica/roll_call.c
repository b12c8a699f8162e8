/* roll_call.c - the decisions of a roll call, and its message. */
#include "roll_call.h"

#include "cursor.h"
#include "partition_run.h"

enum roll_answer roll_call_judge(const struct roll_caller *caller)
{
	if (caller->has_joined ||
	    (caller->noted.n > 0 && bytes_equal(partition_noted(caller->partition), caller->noted)))
		return ROLL_KNOWN;
	switch (partition_relate(caller->noted, caller->partition)) {
	case PARTITION_CURRENT:
		return caller->is_connected ? ROLL_TAKEN : ROLL_KNOWN;
	case PARTITION_UNKNOWN:
		return caller->is_connected ? ROLL_TAKEN : ROLL_UNKNOWN;
	default:
		return ROLL_REFUSED;
	}
}

/* Any member that has been the master may be the only one that has seen the newest disk. */
bool roll_call_admits(const enum roll_answer *answers, size_t count, size_t self)
{
	bool is_known = false;

	for (size_t i = 0; i < count; i++) {
		if (i == self)
			continue;
		if (answers[i] != ROLL_KNOWN && answers[i] != ROLL_UNKNOWN)
			return false;
		is_known = is_known || answers[i] == ROLL_KNOWN;
	}
	return is_known;
}

/* A new master must first learn from the directory which accounts have moved away. */
bool roll_call_may_adopt(struct bytes self, struct bytes known_master, struct bytes master)
{
	return !bytes_equal(master, self) || bytes_equal(known_master, self);
}

void roll_call_write(struct buffer *to, const struct roll_message *m)
{
	buffer_add_u8(to, (uint8_t)m->answer);
	buffer_add_u8(to, m->has_joined);
	buffer_add_bytes32(to, m->member);
	buffer_add_bytes32(to, m->partition);
	buffer_add_u64le(to, m->epoch);
	buffer_add_bytes32(to, m->master);
	buffer_add_bytes32(to, m->in_sync);
}

/* Further bytes are ignored, so that a later version can add fields. */
bool roll_call_read(struct bytes in, struct roll_message *m_r)
{
	struct cursor c = cursor_of(in);
	uint8_t answer, has_joined;

	if (!cursor_u8(&c, &answer) || answer >= ROLL_ANSWER_COUNT || !cursor_u8(&c, &has_joined) ||
	    !cursor_bytes32(&c, REPLICA_NAME_MAX, &m_r->member) ||
	    !cursor_bytes32(&c, PARTITION_RUN_MAX, &m_r->partition) || !cursor_u64le(&c, &m_r->epoch) ||
	    !cursor_bytes32(&c, REPLICA_NAME_MAX, &m_r->master) ||
	    !cursor_bytes32(&c, REPLICA_MEMBERS_MAX * (REPLICA_NAME_MAX + 1) - 1, &m_r->in_sync))
		return false;
	m_r->answer = (enum roll_answer)answer;
	m_r->has_joined = has_joined != 0;
	return m_r->epoch <= MAX_EPOCH && partition_is_valid(m_r->partition);
}
