/**
 * Area: the circle, box or polygon of a geo search, and the grid cells that cover it.
 *
 * The grid is coarse enough that the cell of the center and its eight neighbours cover the area. Neighbours that
 * the area does not reach are omitted. Each remaining cell is one range of scores (see geohash.ts). Members in the
 * range but outside the area are dropped by their distance. The cells and their order, which is the order of
 * unsorted replies, are those of Redis. This includes its behaviour at the date line, where the grid wraps around
 * but the area's bounds do not, and the cases in which it uses a coarser grid than necessary.
 */
import { columnOf, interleave, latitudeAt, longitudeAt, rowOf, STEP_MAX, type Place } from './geohash';
import {
  degreesOfMeridian,
  degreesOfParallel,
  distanceOfLatitudes,
  distanceOfSquare,
  Limit,
  RADIANS_PER_DEGREE,
} from './distance';
import type { Polygon } from './polygon';
import { cosine, sine } from './trigonometry';

/** Half of the equator's length on a Mercator map. */
const MERCATOR_MAX = 20037726.37;

/** Offsets of the cells from the center's cell, in the order in which they are searched. */
const EAST = [0, 0, 0, 1, -1, 1, -1, 1, -1];
const NORTH = [0, 1, -1, 0, 0, 1, 1, -1, -1];
const CELL_COUNT = EAST.length;
const NORTH_CELL = 1;
const SOUTH_CELL = 2;
const EAST_CELL = 3;
const WEST_CELL = 4;

export class Area {
  isBox = false;
  polygon: Polygon | null = null;
  longitude = 0;
  latitude = 0;
  /** Meters per unit of radius, width and height. */
  unit = 1;
  radius = 0;
  width = 0;
  height = 0;
  /**
   * The scores of the cells to search: cell i has those from `minima[i]` up to but not including `maxima[i]`. Only
   * the first `count` are valid.
   */
  count = 0;
  readonly minima = new Float64Array(CELL_COUNT);
  readonly maxima = new Float64Array(CELL_COUNT);

  private readonly columns = new Float64Array(CELL_COUNT);
  private readonly rows = new Float64Array(CELL_COUNT);
  private readonly isNeeded = new Uint8Array(CELL_COUNT);
  private step = 0;
  private west = 0;
  private east = 0;
  private south = 0;
  private north = 0;

  /**
   * The center in radians, the cosine of its latitude, and the largest distance from it (for a box, to the east or
   * west).
   */
  private radiansEast = 0;
  private radiansNorth = 0;
  private cosineNorth = 0;
  private readonly limit = new Limit();

  setCenter({ longitude, latitude }: Place): void {
    this.longitude = longitude;
    this.latitude = latitude;
  }

  setCircle(radius: number, unit: number): void {
    this.isBox = false;
    this.radius = radius;
    this.unit = unit;
  }

  setBox(width: number, height: number, unit: number): void {
    this.isBox = true;
    this.width = width;
    this.height = height;
    this.unit = unit;
  }

  /** The grid of a polygon is chosen as for the circle around it. */
  setPolygon(polygon: Polygon): void {
    this.polygon = polygon;
    this.setCenter(polygon.center);
    this.setCircle(polygon.radius, 1);
  }

  /** Finds the cells that cover the area, and prepares `distanceOf`. */
  cover(): void {
    this.findBounds();
    this.step = this.estimateStep();
    this.placeCells();
    if (this.step > 1 && !this.isCovered()) {
      this.step--;
      this.placeCells();
    }
    // The center of a wide polygon can be far from its middle.
    while (this.polygon !== null && this.step > 1 && !this.isCoveredWithoutWrapping()) {
      this.step--;
      this.placeCells();
    }
    this.isNeeded.fill(1);
    if (this.step >= 2) this.dropCells();
    this.findScores();
    this.radiansEast = this.longitude * RADIANS_PER_DEGREE;
    this.radiansNorth = this.latitude * RADIANS_PER_DEGREE;
    this.cosineNorth = cosine(this.radiansNorth);
    this.limit.set(this.isBox ? (this.width * this.unit) / 2 : this.radius * this.unit);
  }

  /** The distance in meters from the center; -1 if the place is outside the area. */
  distanceOf({ longitude, latitude }: Place): number {
    const { polygon } = this;
    if (polygon !== null) return polygon.contains(longitude, latitude) ? polygon.distanceTo(longitude, latitude) : -1;
    return this.isBox ? this.distanceInBox(longitude, latitude) : this.distanceInCircle(longitude, latitude);
  }

  private distanceInCircle(longitude: number, latitude: number): number {
    const v = sine((longitude * RADIANS_PER_DEGREE - this.radiansEast) / 2);
    if (v === 0) {
      const distance = distanceOfLatitudes(this.latitude, latitude);
      return distance > this.radius * this.unit ? -1 : distance;
    }
    const radians = latitude * RADIANS_PER_DEGREE;
    const u = sine((radians - this.radiansNorth) / 2);
    const square = u * u + this.cosineNorth * cosine(radians) * v * v;
    return this.limit.isExceededBy(square) ? -1 : distanceOfSquare(square);
  }

  /**
   * A place is in the box if its latitude is near enough to the center's and, measured along its own parallel, its
   * longitude is too.
   */
  private distanceInBox(longitude: number, latitude: number): number {
    const distance = distanceOfLatitudes(this.latitude, latitude);
    if (distance > (this.height * this.unit) / 2) return -1;
    const v = sine((longitude * RADIANS_PER_DEGREE - this.radiansEast) / 2);
    if (v === 0) return distance;
    const radians = latitude * RADIANS_PER_DEGREE;
    const cosineThere = cosine(radians);
    if (this.limit.isExceededBy(cosineThere * cosineThere * v * v)) return -1;
    const u = sine((radians - this.radiansNorth) / 2);
    return distanceOfSquare(u * u + this.cosineNorth * cosineThere * v * v);
  }

  /** Finds the bounds of the area in degrees; for a circle, those of the square around it. */
  private findBounds(): void {
    if (this.polygon !== null) {
      ({ west: this.west, east: this.east, south: this.south, north: this.north } = this.polygon);
      return;
    }
    const { isBox, longitude, latitude, unit } = this;
    const eastward = unit * (isBox ? this.width / 2 : this.radius);
    const degreesNorth = degreesOfMeridian(unit * (isBox ? this.height / 2 : this.radius));
    // The side that is nearer to a pole spans more degrees of longitude.
    const outerLatitude = latitude < 0 ? latitude - degreesNorth : latitude + degreesNorth;
    const degreesEast = degreesOfParallel(eastward, outerLatitude);
    this.west = longitude - degreesEast;
    this.east = longitude + degreesEast;
    this.south = latitude - degreesNorth;
    this.north = latitude + degreesNorth;
  }

  /**
   * The finest grid whose cells are about as long as the area's radius; coarser near the poles, where cells are
   * narrow.
   */
  private estimateStep(): number {
    const { isBox, width, height, unit, latitude } = this;
    const radius = isBox ? Math.sqrt((width / 2) * (width / 2) + (height / 2) * (height / 2)) : this.radius;
    if (radius * unit === 0) return STEP_MAX;
    let step = -1;
    for (let meters = radius * unit; meters < MERCATOR_MAX; meters *= 2) step++;
    if (Math.abs(latitude) > 66) step--;
    if (Math.abs(latitude) > 80) step--;
    return Math.max(1, Math.min(STEP_MAX, step));
  }

  /** Finds the center's cell and its neighbours, in a grid that wraps around. */
  private placeCells(): void {
    const { columns, rows, step } = this;
    const last = 2 ** step - 1;
    let column = columnOf(this.longitude, step);
    let row = rowOf(this.latitude, step);
    if (this.polygon !== null) {
      // Its center may be outside the grid, which ends before the poles.
      column = Math.min(last, column);
      row = Math.max(0, Math.min(last, row));
    }
    for (let i = 0; i < CELL_COUNT; i++) {
      columns[i] = EAST[i] === 0 ? column : (column + EAST[i]) & last;
      rows[i] = NORTH[i] === 0 ? row : (row + NORTH[i]) & last;
    }
  }

  /** Whether the cells cover the whole area. */
  private isCovered(): boolean {
    const { columns, rows, step } = this;
    return !(
      latitudeAt(rows[NORTH_CELL] + 1, step) < this.north ||
      latitudeAt(rows[SOUTH_CELL], step) > this.south ||
      longitudeAt(columns[EAST_CELL] + 1, step) < this.east ||
      longitudeAt(columns[WEST_CELL], step) > this.west
    );
  }

  private isCoveredWithoutWrapping(): boolean {
    const { columns, rows, step } = this;
    return (
      latitudeAt(rows[0] + 2, step) >= this.north &&
      latitudeAt(rows[0] - 1, step) <= this.south &&
      longitudeAt(columns[0] + 2, step) >= this.east &&
      longitudeAt(columns[0] - 1, step) <= this.west
    );
  }

  /** Omits the neighbours on each side where the area ends within the center's own cell. */
  private dropCells(): void {
    const { columns, rows, step, isNeeded } = this;
    const northward = latitudeAt(rows[0] + 1, step) > this.north ? 1 : 0;
    const southward = latitudeAt(rows[0], step) < this.south ? -1 : 0;
    const eastward = longitudeAt(columns[0] + 1, step) > this.east ? 1 : 0;
    const westward = longitudeAt(columns[0], step) < this.west ? -1 : 0;
    for (let i = 1; i < CELL_COUNT; i++) {
      const isDroppedNorth = NORTH[i] !== 0 && (NORTH[i] === northward || NORTH[i] === southward);
      const isDroppedEast = EAST[i] !== 0 && (EAST[i] === eastward || EAST[i] === westward);
      if (isDroppedNorth || isDroppedEast) isNeeded[i] = 0;
    }
  }

  private findScores(): void {
    const { columns, rows, step, isNeeded, minima, maxima } = this;
    const scale = 4 ** (STEP_MAX - step);
    this.count = 0;
    let last = 0;
    for (let i = 0; i < CELL_COUNT; i++) {
      if (isNeeded[i] === 0) continue;
      // In a coarse grid, neighbours on opposite sides can be the same cell.
      if (last !== 0 && columns[i] === columns[last] && rows[i] === rows[last]) continue;
      minima[this.count] = interleave(rows[i], columns[i], 0) * scale;
      maxima[this.count++] = interleave(rows[i], columns[i], 1) * scale;
      last = i;
    }
  }
}
