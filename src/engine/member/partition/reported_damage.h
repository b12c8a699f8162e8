/* reported_damage.h - checks and repairs the damage that others have found: a command or a backup (damage_report.h), or
 * a part of the store (store_note_suspect()). On the writer loop. */
#ifndef ROOST_MEMBER_REPORTED_DAMAGE_H
#define ROOST_MEMBER_REPORTED_DAMAGE_H

struct member_partition;

void reported_damage_open(struct member_partition *p);
void reported_damage_free(struct member_partition *p);
void reported_damage_tick(struct member_partition *p);
/* Whether reported entries are being checked, or another member is being asked for one. */
bool reported_damage_is_busy(struct member_partition *p);

#endif
