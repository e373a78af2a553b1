"""When a member may begin something new. Pure functions.

etcd and Patroni both take an empty folder for a new cluster. After the loss of a disk that would give a second etcd, or an empty database beside the
real one. So members ask each other what they have, and begin anew only if all have answered. The exceptions are a member with the only copy
of a snapshot, and a member that was restored from a backup. They need a majority."""
from dataclasses import dataclass, field
from typing import Literal, Optional


@dataclass
class EtcdState:
    nonce: str  # names this emptiness of the folder: a member that has lost its data has another one
    token: str = ""  # of the etcd cluster that it has started in
    founders: dict[str, str] = field(default_factory=dict)  # the nonce of each member that the cluster began with


@dataclass
class Facts:
    name: str
    etcd: EtcdState
    data: Literal["none", "primary", "standby"] = "none"
    etcd_healthy: bool = False
    marker: str = ""  # what it has written into the archive's folder
    rolling_back: bool = False  # its data is from a snapshot, and must not start as it is
    from_backup: bool = False  # it was restored from a backup, so it may lack recent commits
    wal_position: list[int] = field(default_factory=list)  # of that data; empty until it is known
    # The etcd cluster in which the backed-up member was last ready. Empty: unknown. None: the member was not restored, or runs an earlier image.
    backup_token: Optional[str] = None
    ready_since: float = 0  # when the backed-up member became ready in that cluster


Peers = dict[str, Optional[Facts]]  # None: no answer


@dataclass(frozen=True)
class Plan:
    action: Literal["wait", "found", "join", "create", "start"]
    why: str = ""
    founders: dict[str, str] = field(default_factory=dict)
    through: Optional[Facts] = None


def _silent(peers: Peers) -> Optional[Plan]:
    names = [name for name, facts in peers.items() if not facts]
    return Plan("wait", f"waiting for a response from {', '.join(names)}") if names else None


def _silent_unless_majority(peers: Peers, majority_suffices: bool) -> Optional[Plan]:
    responding = [peer for peer in peers.values() if peer]
    is_majority = len(responding) + 1 > (len(peers) + 1) // 2
    if majority_suffices and is_majority and all(peer.data == "none" or peer.from_backup for peer in responding):
        return None
    return _silent(peers)


def plan_empty_etcd(me: Facts, peers: Peers, majority_suffices: bool = False) -> Plan:
    started = [peer for peer in peers.values() if peer and peer.etcd.token]
    for peer in started:
        if peer.etcd.founders.get(me.name) == me.etcd.nonce:
            return Plan("found", founders=peer.etcd.founders)
    for peer in started:
        if peer.etcd_healthy:
            return Plan("join", through=peer)
    if started:
        return Plan("wait", "waiting for the other members to reach etcd quorum")

    # An unreachable member joins later. As a founder, it would hold etcd at cluster version 3.0, which Patroni cannot use.
    founders = {one.name: one.etcd.nonce for one in [me, *peers.values()] if one}
    return _silent_unless_majority(peers, majority_suffices) or Plan("found", founders=founders)


def etcd_is_abandoned(me: Facts, peers: Peers) -> bool:
    """Whether so many members have lost their part of this etcd that it can never have a majority again."""
    outside = [peer for peer in peers.values() if peer and peer.etcd.token != me.etcd.token]
    gone = [peer for peer in outside if peer.etcd.token or me.etcd.founders.get(peer.name) != peer.etcd.nonce]
    count = len(peers) + 1
    return count - len(gone) <= count // 2


def etcd_can_be_copied(peers: Peers) -> bool:
    """Whether this member's etcd may be thrown away, because the others have a majority without it. A single member's has nothing to keep."""
    return not peers or sum(1 for peer in peers.values() if peer and peer.etcd_healthy) > (len(peers) + 1) // 2


def was_left_behind(me: Facts, data_token: str) -> bool:
    """Whether the others have continued from other data, because this member was absent or its volume was reverted. Patroni would overwrite it.
    data_token: of the etcd cluster in which the data last ran, then one line for each cluster that the member has founded since. Empty: unknown."""
    is_founder = me.etcd.founders.get(me.name) == me.etcd.nonce
    return me.data != "none" and not is_founder and bool(data_token) and me.etcd.token not in data_token.split()


def plan_unknown_database(me: Facts, peers: Peers, is_first: bool, was_rolled_back: bool = False) -> Plan:
    """etcd knows of no database, so Patroni would make whichever member starts first the primary, however old its data is."""
    silent = _silent(peers)
    if silent:
        return silent
    holders = [one for one in [me, *peers.values()] if one and one.data != "none"]
    primaries = [one.name for one in holders if one.data == "primary" or not peers]
    if not holders and was_rolled_back:
        return Plan("wait", "no member has the data that the rollback restored: restore the archive with `orcactl db restore --to TIME`")
    if not holders:
        return Plan("create") if is_first else Plan("wait", "waiting until the first member has created the database")
    if len(primaries) == 1:
        return Plan("start") if primaries == [me.name] else Plan("wait", f"waiting for {primaries[0]}, which was the primary")
    if me.data == "none" and any(one.rolling_back for one in holders):  # a rollback waits for any member with other data
        return Plan("wait", "waiting for another member to complete the data rollback")
    return Plan("wait", f"etcd has lost its data, and it is not known which of {', '.join(one.name for one in holders)} has all commits: "
                "restore the archive, or run `orca-postgres accept` on the member whose data you want to keep")


def _abandoned_backups(members: list[Facts]) -> set[str]:
    """Returns the members whose backups are from before an earlier restore or revert. Without an archive, a restore can lower the timeline number,
    so WAL positions are comparable only among members of one etcd cluster."""
    candidates = [one for one in members if any(one.wal_position)]
    if any(one.backup_token is None for one in candidates):
        return set()

    newest = max(candidates, key=lambda one: (one.ready_since, one.name))
    return {one.name for one in candidates if one.backup_token not in ("", newest.backup_token)}


def plan_rollback(me: Facts, peers: Peers, has_only_copy: bool = False, is_accepted: bool = False) -> Plan:
    """The members may have stopped during a switchover, so their roles mean nothing. The one with the most WAL has every acknowledged commit,
    unless its backup was abandoned."""
    # All members agree on etcd's founders. If each ignored whoever is silent at the moment, two of them could start.
    if me.from_backup and me.name not in me.etcd.founders:
        return Plan("wait", "waiting for the members that started first to complete the data rollback")
    if me.from_backup:
        peers = {name: peer for name, peer in peers.items() if name in me.etcd.founders}

    silent = _silent_unless_majority(peers, has_only_copy)
    if silent:
        return silent
    if not any(me.wal_position):
        return Plan("wait", "this member's data has no readable WAL: waiting for another member to complete the data rollback")

    # If a replica was not restored, all members wait until the user runs `accept` on one of them.
    kept = {peer.data for peer in peers.values() if peer and not peer.rolling_back}
    if is_accepted and me.from_backup and "standby" in kept and "primary" not in kept:
        return Plan("start")

    holders = [me, *(peer for peer in peers.values() if peer and peer.data != "none")]
    abandoned = _abandoned_backups(holders)
    rank = {one.name: (one.name not in abandoned, one.wal_position) for one in holders}
    for peer in holders[1:]:
        if not peer.rolling_back or not peer.wal_position or (rank[peer.name], me.name) > (rank[me.name], peer.name):
            return Plan("wait", f"waiting for {peer.name} to complete the data rollback")
    return Plan("start")
