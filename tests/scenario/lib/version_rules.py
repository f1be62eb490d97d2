"""The rules of docs/versions.md as a model of one name, with which test_version_walk.py compares the product.

Each public method of Name is something that a user does. It changes the model, or raises Refused. It may have changed
something by then, so a caller tries it on a copy. Versions are known by labels, such as "v1"."""
import dataclasses

VISIBILITIES = ("private", "shared", "public")
EARLIER, WITHDRAWN, RESTORED = "earlier", "withdrawn", "restored"


class Refused(Exception):
    """The product must refuse this, and change nothing. The text is the reason."""


class Undecided(Exception):
    """The model does not say what happens. That may depend on the second in which an image was made."""


def openness(visibility):
    return VISIBILITIES.index(visibility)


def narrower(one, other):
    return min(one, other, key=openness)


def refuse_if(condition, reason):
    if condition:
        raise Refused(reason)


@dataclasses.dataclass(eq=False)
class Version:
    data: int  # versions with the same data are twins
    visibility: str
    created: int  # by the model's clock
    members: set = dataclasses.field(default_factory=set)  # they are dormant unless it is shared
    has_name: bool = True  # a build has a name of its own
    hidden: bool = False
    active: bool = True
    deleted: bool = False
    published: int = 0  # by the model's clock; 0: never
    mark: str = None

    def audience(self):
        return set(self.members) if self.visibility == "shared" else set()

    def admits(self, project):
        return self.visibility == "public" or project in self.audience()

    def has_readers(self):
        return self.visibility == "public" or bool(self.audience())


def latest(versions):
    return max(versions, key=lambda version: version.published, default=None)


def widest(versions):
    return max((version.visibility for version in versions), key=openness)


def members_of(holders):
    return set().union(*(holder.members for holder in holders if holder.visibility != "private"))


class Name:
    def __init__(self):
        self.images, self.clock = {}, 0  # by their labels, also builds and deleted ones

    # ---- what the name means ----

    def versions(self):
        return [image for image in self.images.values() if image.has_name and not image.deleted]

    def listed(self):
        return [version for version in self.versions() if not version.hidden]

    def published(self):
        return [version for version in self.versions() if version.published]

    def last(self):
        """The version that the name means: the listed one, or else the last published one."""
        return latest(self.listed() or self.published())

    def holders(self):
        """The versions whose audience is that of the name."""
        return self.listed() or [version for version in self.versions() if version is self.last()]

    def twins(self, image):
        return [version for version in self.versions() if version.data == image.data]

    def has_withdrawn_data(self, image):
        twins = sorted(self.twins(image), key=lambda twin: (twin.published, twin.mark == WITHDRAWN))
        return bool(twins) and twins[-1].mark == WITHDRAWN

    def check_decided(self):
        """The order of several listed images that no switch has listed follows the hosts' clocks."""
        if len(self.listed()) > 2 or sum(not version.published for version in self.listed()) > 1:
            raise Undecided

    def _tick(self):
        self.clock += 1
        return self.clock

    def _find(self, label):
        refuse_if(self.images[label].deleted, "it is deleted")
        return self.images[label]

    def _only_listed(self):
        if len(self.listed()) != 1:
            raise Undecided
        return self.listed()[0]

    # ---- a switch lists a winner, and hides the losers ----

    @staticmethod
    def _check_publication(winner, holders, stated):
        """Nobody may lose the name, or gain it unasked."""
        visibility = stated or winner.visibility
        for holder in holders:
            refuse_if(not stated and visibility == "public" and widest(holders) != "public", "it would open the name")
            refuse_if(holder is not winner and holder.has_readers() and
                      openness(visibility) < openness(holder.visibility), "projects would lose the name")

    def _hide(self, losers):
        """A loser that was listed by hand gets a new time, so that a rollback finds it first."""
        is_in_order = len(losers) == 1 and losers[0] is latest(self.published())
        last = self.last()
        for loser in sorted(losers, key=lambda version: version is last):
            loser.hidden = True
            loser.mark = WITHDRAWN if loser.mark == WITHDRAWN else EARLIER
            loser.published = loser.published if is_in_order else self._tick()

    def _narrow_published(self, winner):
        for version in self.published():
            version.visibility = narrower(version.visibility, winner.visibility)
            if version.visibility == "shared":
                version.members &= winner.members

    def _switch(self, winner, holders, members, visibility, force, is_rollback):
        losers = [version for version in self.listed() if version is not winner]
        is_stale = not is_rollback and winner.mark in (EARLIER, WITHDRAWN)  # somebody has listed it by hand
        moves = winner.hidden or not winner.has_name or losers or is_stale
        refuse_if(moves and not force and self.has_withdrawn_data(winner), "its data was rolled back")
        narrows = any(openness(visibility) < openness(version.visibility) for version in holders + losers)
        wakes = visibility == "shared" and winner.visibility != "shared"
        if (holders and (moves or visibility != winner.visibility)) or wakes:
            winner.members = members
        winner.visibility = visibility
        if moves:
            self._hide(losers)
            winner.mark = RESTORED if is_rollback or winner.mark == EARLIER else None
            winner.has_name, winner.hidden, winner.published = True, False, self._tick()
        if narrows:
            self._narrow_published(winner)

    # ---- publishing ----

    def publish(self, label, visibility=None, force=False):
        """`image set ID --name NAME --replace`. It withdraws nothing."""
        winner, holders = self._find(label), self.holders()
        refuse_if(not winner.active, "it is not active")
        self._check_publication(winner, holders, visibility)
        self._switch(winner, holders, members_of(holders), visibility or winner.visibility, force, is_rollback=False)

    def upload_replacing(self, label, data, visibility=None):
        """`image upload --replace`. The upload of the listed version's twin keeps that version."""
        self.build(label, data, visibility or "shared")
        self._check_publication(self.images[label], self.holders(), visibility)
        kept = [other for other, version in self.images.items()
                if version in self.listed() and version.data == data and version.active]
        if kept:
            self._only_listed()
            del self.images[label]
        self.publish(kept[0] if kept else label, visibility)

    # ---- only a rollback withdraws ----

    def _find_target(self, bad, to):
        if to:
            fitting = [version for version in self.versions() if version is self.images[to] and version is not bad]
        else:
            fitting = [version for version in self.versions() if version.mark == EARLIER and version.data != bad.data]
        target = latest(version for version in fitting if version.active)
        refuse_if(target is None, "no version can take its place")
        return target

    def roll_back(self, label, visibility=None, to=None, force=False):
        """`image rollback ID`"""
        bad, listed = self._find(label), latest(self.listed())
        if not bad.has_name:
            raise Undecided
        was_withdrawn = bad.hidden and bad.mark == WITHDRAWN
        may_be_wanted_back = bad.hidden and not was_withdrawn and (bad.mark == EARLIER or not bad.published)
        refuse_if(may_be_wanted_back and not force, "it is not listed")
        stays = listed is not None and (was_withdrawn or listed.data != bad.data)
        refuse_if(stays and to and self.images[to] is not listed, "another version is listed")
        if stays and was_withdrawn:
            return
        winner = listed if stays else self._find_target(bad, to)
        is_last = not winner.hidden and winner.published >= self.last().published
        holders = [winner] if is_last else self.holders()  # a bad second match hands nothing on
        refuse_if(holders and not visibility and winner.visibility != widest(holders), "it needs a visibility")
        # The bad build may have been made private in a hurry, which must not cost the name its members.
        members = set(holders[0].members) if len(holders) == 1 else members_of(holders)
        self._switch(winner, holders, members, visibility or winner.visibility, force, is_rollback=True)
        for twin in self.twins(bad):
            twin.mark = twin.mark if twin is winner else WITHDRAWN

    def roll_back_name(self, visibility=None):
        """`image rollback NAME` undoes the last publication, and so goes back only once."""
        refuse_if(len(self.listed()) != 1, "the name does not find one version")
        if self.last().mark != RESTORED:
            self.roll_back(next(label for label, image in self.images.items() if image is self.last()), visibility)

    # ---- a member leaves all versions ----

    def _remove_member(self, image, project):
        image.members.discard(project)
        if image.has_name and self.published() and (image.published or image is self.last()):
            for version in [self.last(), *self.published()]:
                version.members.discard(project)

    def share(self, label, project):
        image = self._find(label)
        refuse_if(image.visibility != "shared" or project in image.members, "it takes no such member")
        image.members.add(project)

    def unshare(self, label, project):
        image = self._find(label)
        refuse_if(project not in image.audience(), "it has no such member")
        self._remove_member(image, project)

    # ---- a name closes all versions ----

    def unshare_name(self, project):
        """`image unshare NAME` also reaches the hidden versions that were never published."""
        if project not in self._only_listed().audience():
            raise Undecided
        for version in self.versions():
            if project in version.audience():
                self._remove_member(version, project)

    def set_visibility_of_name(self, visibility):
        """`image set NAME --private` and so on. It opens only the listed version."""
        listed = self._only_listed()
        listed.visibility = visibility
        for version in self.versions():
            if openness(version.visibility) > openness(visibility):
                version.visibility = visibility
                for project in version.audience() - listed.members:  # dormant ones must not wake
                    self._remove_member(version, project)

    # ---- any other edit by an id changes only that version ----

    def build(self, label, data, visibility):
        self.images[label] = Version(data, visibility, self._tick(), has_name=False)

    def upload(self, label, data, visibility):
        self.images[label] = Version(data, visibility, self._tick())

    def set_visibility(self, label, visibility):
        self._find(label).visibility = visibility

    def set_hidden(self, label, hidden):
        self._find(label).hidden = hidden

    def set_active(self, label, active):
        self._find(label).active = active

    def rename(self, label):
        """It leaves the name, and its history stays behind."""
        image = self._find(label)
        image.has_name, image.published, image.mark = False, 0, None

    def delete(self, label):
        self._find(label).deleted = True

    # ---- what comes back takes no name, and opens nothing ----

    def undelete(self, label):
        image, last = self.images[label], self.last()
        refuse_if(not image.deleted, "it is not deleted")
        has_history = image.has_name and (image.published or self.published())
        if has_history and last and (not last.hidden or 0 < image.published < last.published):
            image.hidden, image.visibility = True, narrower(image.visibility, widest(self.holders()))
            image.members &= members_of(self.holders())
        image.deleted = False

    def import_copy(self, label, original):
        """`image export ORIGINAL`, and `image import --new-id`"""
        image, last = self.images[original], self.last()
        if image not in self.versions() or not image.active or not self.published() or len(self.listed()) > 1:
            raise Undecided
        self.images[label] = Version(image.data, narrower(image.visibility, last.visibility), self._tick(),
                                     image.audience() & last.audience(), hidden=True)

    # ---- cleaning up ----

    def _in_order_of_worth(self, hidden):
        """First come the versions that a rollback can use, and last the withdrawn ones."""
        def is_repeated(version):
            later = [other for other in hidden if other.mark == EARLIER and other.published > version.published]
            return version.mark == EARLIER and any(other.data == version.data for other in later + self.listed())

        return sorted(hidden, key=lambda version: ({EARLIER: 0, WITHDRAWN: 2}.get(version.mark, 1),
                                                   is_repeated(version), -version.published))

    def clean_up(self, keep):
        """`image delete --hidden --keep N`. Beside N versions, it leaves some that are newer than the best one."""
        ranked = self._in_order_of_worth([version for version in self.versions() if version.hidden and version.active])
        waiting = [version for version in ranked if not version.published]
        if any(version.mark or ranked[0].mark != EARLIER or version.created < ranked[0].published
               for version in waiting):
            raise Undecided
        recent = [version for version in ranked if version.mark != EARLIER and version.published > ranked[0].published]
        hidden_by_hand = [version for version in recent if version.mark != WITHDRAWN]
        withdrawn = [version for version in recent if version.mark == WITHDRAWN]
        spared = waiting + hidden_by_hand + withdrawn[:keep]
        for version in [version for version in ranked if version not in spared][keep:]:
            version.deleted = True
