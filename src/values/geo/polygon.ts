/**
 * Polygon: the area of BYPOLYGON. As in Valkey, its edges are straight on a map of degrees and never cross the date
 * line, and distances are measured from the mean direction of its corners, as seen from the center of the earth.
 */
import { distanceBetween, RADIANS_PER_DEGREE } from './distance';
import { Place } from './geohash';
import { cosine, sine } from './trigonometry';

export class Polygon {
  readonly west: number;
  readonly east: number;
  readonly south: number;
  readonly north: number;
  readonly center = new Place();

  constructor(
    private readonly longitudes: Float64Array,
    private readonly latitudes: Float64Array,
  ) {
    this.west = longitudes.reduce((a, b) => Math.min(a, b));
    this.east = longitudes.reduce((a, b) => Math.max(a, b));
    this.south = latitudes.reduce((a, b) => Math.min(a, b));
    this.north = latitudes.reduce((a, b) => Math.max(a, b));
    const x = this.sumOverCorners((east, north) => cosine(north) * Math.cos(east));
    const y = this.sumOverCorners((east, north) => cosine(north) * sine(east));
    const z = this.sumOverCorners((_, north) => sine(north));
    this.center.longitude = Math.atan2(y, x) / RADIANS_PER_DEGREE;
    this.center.latitude = Math.atan2(z, Math.sqrt(x * x + y * y)) / RADIANS_PER_DEGREE;
  }

  /** The distance in meters from the center to the farthest corner of the bounds. */
  get radius(): number {
    const toSide = (longitude: number): number =>
      Math.max(this.distanceTo(longitude, this.south), this.distanceTo(longitude, this.north));
    return Math.max(toSide(this.west), toSide(this.east));
  }

  distanceTo(longitude: number, latitude: number): number {
    return distanceBetween(this.center.longitude, this.center.latitude, longitude, latitude);
  }

  /** A place is inside if an odd number of edges cross its parallel to the east of it. */
  contains(longitude: number, latitude: number): boolean {
    if (longitude < this.west || longitude > this.east || latitude < this.south || latitude > this.north) return false;
    const { longitudes, latitudes } = this;
    let crossings = 0;
    for (let corner = 0; corner < latitudes.length; corner++) {
      const before = (corner === 0 ? latitudes.length : corner) - 1;
      if (latitudes[corner] > latitude === latitudes[before] > latitude) continue;
      const width = longitudes[before] - longitudes[corner];
      const height = latitudes[before] - latitudes[corner];
      if (longitudes[corner] + (width * (latitude - latitudes[corner])) / height > longitude) crossings++;
    }
    return crossings % 2 === 1;
  }

  private sumOverCorners(term: (radiansEast: number, radiansNorth: number) => number): number {
    return this.longitudes.reduce(
      (sum, longitude, i) => sum + term(longitude * RADIANS_PER_DEGREE, this.latitudes[i] * RADIANS_PER_DEGREE),
      0,
    );
  }
}
