// How many pieces an upload sends at once.
//
// Proxies limit the time of a request, Traefik to a minute. Pieces that share a slow line may all miss that limit, although one
// alone would get through. So each piece that is cut off closes a lane. A lane opens again after some pieces have arrived,
// and the wait for that doubles each time, because a try that fails wastes the line for as long as the limit.

export const LANES = 3;
const FIRST_PATIENCE = 8; // pieces
const HOPELESS = 3; // pieces in a row that were cut off although they were alone

export class Lanes {
  open = LANES;
  patience = FIRST_PATIENCE;
  arrivals = 0; // since `open` has changed
  cutAlone = 0;

  /** @wasOpen: the lanes that were open when the piece left. */
  cutOff(wasOpen) {
    this.cutAlone += wasOpen === 1 ? 1 : 0;
    this.open = Math.max(1, this.open - 1);
    this.arrivals = 0;
  }

  arrived() {
    this.cutAlone = 0;
    if (this.open < LANES && ++this.arrivals >= this.patience) {
      this.open++;
      this.arrivals = 0;
      this.patience *= 2;
    }
  }

  /** Not even one piece at a time gets through. */
  get stuck() {
    return this.cutAlone >= HOPELESS;
  }
}
