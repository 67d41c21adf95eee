/**
 * Distances on earth, in meters along great circles of a sphere, by the haversine formula with the radius that
 * Redis uses.
 *
 * The order of operations affects the last digits of a result. It is that of Redis 7.2, so all digits are the same
 * (see trigonometry.ts). If two places have the same longitude, their distance depends only on their latitudes.
 *
 * The haversine formula first computes a *square*: that of the sine of half the angle between two places. It grows
 * with the distance, so most comparisons of distances need only this square (see Limit).
 */
import type { Place } from './geohash';
import { arcSine, cosine, sine } from './trigonometry';

/** The quadratic mean radius of WGS 84. */
const EARTH_RADIUS_METERS = 6372797.560856;
export const RADIANS_PER_DEGREE = Math.PI / 180;

/** The distance in meters between two places given in degrees. */
export function distanceBetween(longitude1: number, latitude1: number, longitude2: number, latitude2: number): number {
  const v = sine((longitude2 * RADIANS_PER_DEGREE - longitude1 * RADIANS_PER_DEGREE) / 2);
  if (v === 0) return distanceOfLatitudes(latitude1, latitude2);
  const radians1 = latitude1 * RADIANS_PER_DEGREE;
  const radians2 = latitude2 * RADIANS_PER_DEGREE;
  const u = sine((radians2 - radians1) / 2);
  return distanceOfSquare(u * u + cosine(radians1) * cosine(radians2) * v * v);
}

/** The relative error of `estimateDistance` is less than this. It is about 1e-15 if `Math` is off by one bit. */
export const ESTIMATE_ERROR = 1e-13;
/** Beyond this square, the arc sine enlarges errors. */
const ESTIMATED_SQUARE_MAX = 0.9;

/** Nearly the result of `distanceBetween`, in less time. NaN if the places are almost opposite. */
export function estimateDistance(from: Place, to: Place): number {
  const v = Math.sin((to.longitude * RADIANS_PER_DEGREE - from.longitude * RADIANS_PER_DEGREE) / 2);
  const radians1 = from.latitude * RADIANS_PER_DEGREE;
  const radians2 = to.latitude * RADIANS_PER_DEGREE;
  const u = Math.sin((radians2 - radians1) / 2);
  const square = u * u + Math.cos(radians1) * Math.cos(radians2) * v * v;
  return square > ESTIMATED_SQUARE_MAX ? NaN : 2 * EARTH_RADIUS_METERS * Math.asin(Math.sqrt(square));
}

/** The distance in meters for a square. */
export function distanceOfSquare(square: number): number {
  return 2 * EARTH_RADIUS_METERS * arcSine(Math.sqrt(square));
}

/** The distance in meters along a meridian. */
export function distanceOfLatitudes(latitude1: number, latitude2: number): number {
  return EARTH_RADIUS_METERS * Math.abs(latitude2 * RADIANS_PER_DEGREE - latitude1 * RADIANS_PER_DEGREE);
}

/** Converts meters to degrees along a meridian. */
export function degreesOfMeridian(meters: number): number {
  return meters / EARTH_RADIUS_METERS / RADIANS_PER_DEGREE;
}

/** Converts meters to degrees along a parallel; the result has no meaning for latitudes beyond the poles. */
export function degreesOfParallel(meters: number, latitude: number): number {
  return meters / EARTH_RADIUS_METERS / Math.cos(latitude * RADIANS_PER_DEGREE) / RADIANS_PER_DEGREE;
}

/**
 * If two squares differ by less than this fraction, their distances are compared instead. The rounding error is
 * about 1e-15.
 */
const MARGIN = 1e-9;

/** A maximum distance with which many others are compared, nearly always without computing an arc sine. */
export class Limit {
  private meters = 0;
  /**
   * Squares up to the first value are certainly within the limit, and those above the second are certainly beyond
   * it.
   */
  private certainlyWithin = 0;
  private certainlyBeyond = 0;

  set(meters: number): void {
    const halfAngle = meters / (2 * EARTH_RADIUS_METERS);
    const square = halfAngle < Math.PI / 2 ? Math.sin(halfAngle) ** 2 : Infinity;
    this.meters = meters;
    this.certainlyWithin = square * (1 - MARGIN);
    this.certainlyBeyond = square * (1 + MARGIN);
  }

  isExceededBy(square: number): boolean {
    if (square <= this.certainlyWithin) return false;
    return square > this.certainlyBeyond || distanceOfSquare(square) > this.meters;
  }
}
